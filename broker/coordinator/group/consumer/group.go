package consumer

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topicset"
)

// Group is one consumer group.
type Group struct {
	id string

	// What the records say. Only apply changes it.
	epoch   *record.Epoch       // nil if the group has no record yet
	target  *record.TargetEpoch // nil before the first assignment
	members map[string]*member
	regexes map[string]*record.Regex

	// Derived from the records.
	owners        map[partition]*member // owner of each partition; nil until Loaded
	statics       map[string]*member    // by instance id
	subscriptions map[string]*subscription
	assignors     map[string]int         // number of members that prefer an assignor
	roster        []seat                 // members with a subscription, in no order
	classic       int                    // number of members with the classic protocol
	offered       map[string]int         // number of classic members that support a protocol
	names         topicset.Set[struct{}] // names of all subscriptions and of all results of regular expressions
	found         map[string]counted     // topics of each result in regexes
	wanting       map[string]int         // number of subscriptions with a regular expression
	hashed        uint64                 // revision of names that lastHash belongs to
	lastHash      int64

	wake       time.Time        // the earliest deadline of a member, or before it; zero if there is none
	assignDue  time.Time        // when the next assignment may begin; zero if none waits for that
	assignedAt time.Time        // time of the last assignment; zero after a load and while the group is empty
	job        *Assignment      // computation in progress; nil if there is none
	mixed      bool             // some targets may be newer than the target epoch: not all of an assignment are installed
	matches    map[string]match // state of the search for topics, by regular expression
}

// partition is one partition of a topic.
type partition struct {
	topic record.TopicID
	index int32
}

// member is one member. It exists as long as it has a record.
type member struct {
	id   string
	seat int // index in Group.roster, while sub is not nil

	// What the records say.
	sub     *record.Member // nil if the member has left and only other records remain
	target  *record.Target
	current *record.Current

	deadlines
}

// deadlines has the deadlines of a member. Zero means none.
type deadlines struct {
	session time.Time
	revoke  time.Time // for the confirmation that partitions are revoked
	join    time.Time // for a classic member to join again
	sync    time.Time // for a classic member to send SyncGroup
}

// seat has what an assignor needs of a member. The seats are in one slice, so that the snapshot for a computation is one
// copy and does not visit thousands of members.
type seat struct {
	of       *member // its id does not change
	instance string
	sub      *subscription
	target   record.Assignment
	owned    record.Assignment
}

// New returns a group without members.
func New(id string) *Group {
	g := Loading(id)
	g.owners = map[partition]*member{}
	return g
}

// Loading returns a group for Replay. It must not be used otherwise until Loaded is called.
func Loading(id string) *Group {
	return &Group{
		id: id, members: map[string]*member{}, regexes: map[string]*record.Regex{}, statics: map[string]*member{},
		subscriptions: map[string]*subscription{}, assignors: map[string]int{}, offered: map[string]int{}, matches: map[string]match{},
		found: map[string]counted{}, wanting: map[string]int{},
	}
}

// ID returns the group's id.
func (g *Group) ID() string { return g.id }

// Len returns the number of members.
func (g *Group) Len() int { return len(g.roster) }

// Epoch returns the group's epoch, 0 if there is none yet.
func (g *Group) Epoch() int32 {
	if g.epoch == nil {
		return 0
	}
	return g.epoch.Epoch
}

func (g *Group) targetEpoch() int32 {
	if g.target == nil {
		return 0
	}
	return g.target.Epoch
}

// Emptied returns when the last member left, in Unix milliseconds; false if there are members.
func (g *Group) Emptied() (at int64, ok bool) {
	if g.Len() > 0 {
		return 0, false
	}
	if g.target == nil {
		return 0, true
	}
	return g.target.Time, true
}

// Wake returns when Tick must be called; zero means never.
func (g *Group) Wake() time.Time {
	if g.wake.IsZero() || !g.assignDue.IsZero() && g.assignDue.Before(g.wake) {
		return g.assignDue
	}
	return g.wake
}

// wakeAt makes Wake return this time or an earlier one.
func (g *Group) wakeAt(at time.Time) {
	if g.wake.IsZero() || at.Before(g.wake) {
		g.wake = at
	}
}

// member returns a member; nil if there is none.
func (g *Group) member(id string) *member {
	if m := g.members[id]; m != nil && m.sub != nil {
		return m
	}
	return nil
}

// sorted returns the members, sorted by id.
func (g *Group) sorted() []*member { return slices.SortedFunc(maps.Values(g.members), byID) }

func byID(a, b *member) int { return cmp.Compare(a.id, b.id) }

// at returns the member's current epoch, state and partitions.
func (m *member) at() *record.Current {
	if m.current == nil {
		return new(record.Current)
	}
	return m.current
}

func (m *member) wants() record.Assignment {
	if m.target == nil {
		return nil
	}
	return m.target.Partitions
}

// away reports whether a static member has left temporarily. It is also true for a member without a current record: the
// log ends within the step that added or replaced the member, so it never got an answer.
func (m *member) away() bool { return m.current == nil || m.current.Epoch == leavesForNow }

func (d *deadlines) first() (first time.Time) {
	for _, at := range [...]time.Time{d.session, d.revoke, d.join, d.sync} {
		if !at.IsZero() && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}

// apply applies a record to the state, and returns the previous value of its key. A nil value is a tombstone.
func (g *Group) apply(k record.Key, v record.Value) (was record.Value) {
	switch k.Kind {
	case record.KindEpoch:
		was = record.OrNil(g.epoch)
		g.epoch, _ = v.(*record.Epoch)
	case record.KindTargetEpoch:
		was = record.OrNil(g.target)
		g.target, _ = v.(*record.TargetEpoch)
	case record.KindRegex:
		was = record.OrNil(g.regexes[k.Of])
		x, _ := v.(*record.Regex)
		g.setRegex(k.Of, x)
	default:
		m := g.members[k.Of]
		if m == nil {
			if v == nil {
				return nil
			}
			m = &member{id: k.Of}
			g.members[k.Of] = m
		}
		was = g.applyMember(m, k.Kind, v)
		if m.sub == nil && m.target == nil && m.current == nil {
			delete(g.members, k.Of)
		}
	}
	return was
}

func (g *Group) applyMember(m *member, kind record.Kind, v record.Value) (was record.Value) {
	switch kind {
	case record.KindMember:
		was = record.OrNil(m.sub)
		next, _ := v.(*record.Member)
		var s *subscription
		if next != nil {
			s = g.useSubscription(next) // before the old one is released, so that common names stay in g.names
		}
		g.uncount(m)
		m.sub = next
		g.count(m, s)
	case record.KindTarget:
		was = record.OrNil(m.target)
		m.target, _ = v.(*record.Target)
		if m.sub != nil {
			g.roster[m.seat].target = m.wants()
		}
	case record.KindCurrent:
		was = record.OrNil(m.current)
		g.own(m, false)
		m.current, _ = v.(*record.Current)
		g.own(m, true)
		if m.sub != nil {
			g.roster[m.seat].owned = m.at().Assigned
		}
	}
	return was
}

// own sets a member as the owner of its partitions, or removes it.
func (g *Group) own(m *member, owns bool) {
	if g.owners == nil || m.current == nil {
		return
	}
	for _, a := range [...]record.Assignment{m.current.Assigned, m.current.Revoking} {
		for _, topic := range a {
			for _, index := range topic.List {
				p := partition{topic.Topic, index}
				if owns {
					g.owners[p] = m
				} else if g.owners[p] == m {
					delete(g.owners, p)
				}
			}
		}
	}
}

// count adds a member's subscription to the derived state.
func (g *Group) count(m *member, s *subscription) {
	if m.sub == nil {
		return
	}
	if m.sub.InstanceID != "" {
		g.statics[m.sub.InstanceID] = m
	}
	m.seat = len(g.roster)
	g.roster = append(g.roster, seat{m, m.sub.InstanceID, s, m.wants(), m.at().Assigned})
	if m.sub.Assignor != "" {
		g.assignors[m.sub.Assignor]++
	}
	if c := m.sub.Classic; c != nil {
		g.classic++
		for i := range c.Protocols {
			g.offered[c.Protocols[i].Name]++
		}
	}
}

func (g *Group) uncount(m *member) {
	if m.sub == nil {
		return
	}
	g.releaseSubscription(g.roster[m.seat].sub)
	last := len(g.roster) - 1
	g.roster[m.seat] = g.roster[last]
	g.roster[m.seat].of.seat = m.seat
	g.roster[last] = seat{}
	g.roster = g.roster[:last]
	if g.statics[m.sub.InstanceID] == m {
		delete(g.statics, m.sub.InstanceID)
	}
	less(g.assignors, m.sub.Assignor)
	if c := m.sub.Classic; c != nil {
		g.classic--
		for i := range c.Protocols {
			less(g.offered, c.Protocols[i].Name)
		}
	}
}

func less(counts map[string]int, name string) {
	if counts[name] > 1 {
		counts[name]--
	} else {
		delete(counts, name)
	}
}
