package consumer

import (
	"slices"

	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// merge returns a member's data after a request. Null fields, and a timeout of -1, mean no change.
func merge(was *record.Member, c Client, req *kmsg.ConsumerGroupHeartbeatRequest) *record.Member {
	var m record.Member
	if was != nil {
		m = *was
	}
	m.ClientID, m.ClientHost, m.Classic = c.ID, c.Host, nil
	for _, f := range [...]struct {
		to  *string
		new *string
	}{{&m.InstanceID, req.InstanceID}, {&m.RackID, req.RackID}, {&m.Regex, req.SubscribedTopicRegex}, {&m.Assignor, req.ServerAssignor}} {
		if f.new != nil {
			*f.to = *f.new
		}
	}
	if req.RebalanceTimeoutMillis != -1 {
		m.RebalanceTimeout = req.RebalanceTimeoutMillis
	}
	if req.SubscribedTopicNames != nil {
		m.Topics = sortedNames(req.SubscribedTopicNames)
	}
	return orSame(was, m)
}

func sortedNames(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return slices.Compact(names)
}

// orSame returns was if it equals m, else a pointer to a copy of m. Nearly all heartbeats change nothing and allocate nothing
// here.
func orSame(was *record.Member, m record.Member) *record.Member {
	if was != nil && was.Classic == nil && m.Classic == nil && was.InstanceID == m.InstanceID && was.RackID == m.RackID && was.ClientID == m.ClientID &&
		was.ClientHost == m.ClientHost && was.Regex == m.Regex && was.RebalanceTimeout == m.RebalanceTimeout && was.Assignor == m.Assignor &&
		slices.Equal(was.Topics, m.Topics) {
		return was
	}
	changed := m
	return &changed
}

// subscribe writes a member's data if it has changed. If that affects the assignment it begins a new epoch. preferred is
// the group's assignor before the request.
func (g *Group) subscribe(s *Step, id string, was, sub *record.Member, preferred string) {
	at := len(s.Records)
	if m := g.members[id]; m == nil || m.sub != sub {
		g.write(s, record.KindMember, id, sub)
	}
	changed := was == nil || was.Regex != sub.Regex || !slices.Equal(was.Topics, sub.Topics) || g.assignor(s) != preferred
	if was != nil {
		g.forgetMatch(s, was.Regex)
	}
	g.refresh(s, at, changed)
}

// refresh begins a new epoch if changed is set or the subscribed topics have changed. Its record must precede those from
// index at on. If a crash keeps only some of them, the loaded group then computes a new assignment.
func (g *Group) refresh(s *Step, at int, changed bool) {
	if !changed && g.awaitsHash() {
		return
	}
	hash := unhashed
	if !changed || g.names.Len() <= eagerNames {
		hash = g.hash(s.Topics)
	}
	if changed || g.epoch == nil || g.epoch.Hash != hash {
		g.write(s, record.KindEpoch, "", &record.Epoch{Epoch: g.nextEpoch(), Hash: hash})
		s.PutFirst(at)
	}
}

// nextEpoch returns the next group epoch. As in Kafka, a group is in epoch 1 until members subscribe to topics.
func (g *Group) nextEpoch() int32 {
	if g.epoch == nil && g.names.Len() > 0 {
		return 2
	}
	return g.Epoch() + 1
}

// remove removes members, with one new epoch for all.
func (g *Group) remove(s *Step, list ...*member) {
	at := len(s.Records)
	var regexes []string
	for _, m := range list {
		if m.sub.Regex != "" {
			regexes = append(regexes, m.sub.Regex)
		}
		g.drop(s, m)
	}
	if g.BecomesClassic(s.Settings) {
		return // the classic group's next generation depends on this epoch
	}
	for _, regex := range regexes {
		g.forgetMatch(s, regex)
	}
	g.refresh(s, at, true)
	g.assign(s)
}

// drop removes the records of a member.
func (g *Group) drop(s *Step, m *member) {
	id, deadlines := m.id, m.deadlines
	s.OnUndo(func() {
		if back := g.members[id]; back != nil {
			back.deadlines = deadlines
		}
	})
	for _, r := range [...]struct {
		kind  record.Kind
		there bool
	}{{record.KindCurrent, m.current != nil}, {record.KindTarget, m.target != nil}, {record.KindMember, m.sub != nil}} {
		if r.there {
			g.write(s, r.kind, id, nil)
		}
	}
}
