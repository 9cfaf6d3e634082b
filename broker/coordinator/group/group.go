package group

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

// group is one group of the classic protocol.
type group struct {
	id    string
	state State
	// previous is the state before this one. It distinguishes the first rebalance of an empty group from later ones.
	previous       State
	stateTimestamp int64 // start of the state in Unix milliseconds; -1 if unknown (old records)

	generation   int32
	protocolType string // empty if the group never had members, only offsets ("simple")
	protocol     *string
	leader       string // member id of the leader; empty if there is none

	members  []*member // in the order in which they joined
	arrivals uint64    // number of members that have ever joined
	byID     map[string]*member
	static   map[string]*member // by instance id
	// offered has the number of members that support a protocol, by its name.
	offered map[string]int
	bytes   int // sum of memberBytes
	joining int // members whose JoinGroup waits

	pending     map[string]*timer   // assigned ids that have not joined yet (KIP-394), with their session timers
	pendingSync map[string]struct{} // members that have not sent SyncGroup in this generation

	// subscribed has the topics that members subscribe to. subscribedKnown is false if the group is not a consumer group
	// or a subscription cannot be decoded.
	subscribed      map[string]struct{}
	subscribedKnown bool

	newMemberAdded bool  // a member joined during the current initial rebalance delay
	initialLeftMs  int32 // remaining time by which the initial delay may be extended
	joinTimer      *timer
	syncTimer      *timer

	// unassigned is set if the log has no assignment for the members, so that they must rebalance after the load.
	unassigned bool
}

func newGroup(id string, now time.Time) *group {
	return &group{
		id:             id,
		state:          Empty,
		previous:       Dead,
		stateTimestamp: now.UnixMilli(),
		byID:           map[string]*member{},
		static:         map[string]*member{},
		offered:        map[string]int{},
		pending:        map[string]*timer{},
		pendingSync:    map[string]struct{}{},
	}
}

func (g *group) moveTo(next State, now time.Time) {
	if !slices.Contains(mayFollow[next], g.state) {
		panic(fmt.Sprintf("BUG: group %q went from %v to %v", g.id, g.state, next))
	}
	g.previous, g.state = g.state, next
	g.stateTimestamp = now.UnixMilli()
}

func (g *group) add(m *member) {
	if m.static() {
		if g.static[*m.instanceID] != nil {
			panic(fmt.Sprintf("BUG: static member %q added twice to group %q", *m.instanceID, g.id))
		}
		g.static[*m.instanceID] = m
	}
	if g.leader == "" {
		g.leader = m.id
	}
	g.arrivals++
	m.arrival = g.arrivals
	g.members = append(g.members, m)
	g.byID[m.id] = m
	g.countOffered(m, +1)
	if m.join != nil {
		g.joining++
	}
}

// remove removes a member. Its waiting requests must have been answered.
func (g *group) remove(s *Machine, m *member) {
	if g.byID[m.id] != m {
		panic(fmt.Sprintf("BUG: member %q is not in group %q", m.id, g.id))
	}
	s.timers.disarm(m.session)
	if m.join != nil {
		g.joining--
	}
	delete(g.byID, m.id)
	if m.static() {
		delete(g.static, *m.instanceID)
	}
	delete(g.pendingSync, m.id)
	g.countOffered(m, -1)
	g.unlist(m)
	if g.leader == m.id {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}

// unlist removes a member from members. It moves the shorter side of the list, so that all members leave in linear time if they do so in
// their order.
func (g *group) unlist(m *member) {
	i, _ := slices.BinarySearchFunc(g.members, m.arrival, func(o *member, arrival uint64) int { return cmp.Compare(o.arrival, arrival) })
	if i >= len(g.members)/2 {
		g.members = slices.Delete(g.members, i, i+1)
		return
	}
	copy(g.members[1:], g.members[:i])
	g.members[0], g.members = nil, g.members[1:]
}

func (g *group) removePending(s *Machine, id string) {
	if t := g.pending[id]; t != nil {
		s.timers.disarm(t)
		delete(g.pending, id)
	}
}

// countOffered adds a member's protocols to the group's counts, or takes them out.
func (g *group) countOffered(m *member, by int) {
	if by > 0 {
		m.bytes = memberBytes(m.client, m.instanceID, m.protocols)
	}
	g.bytes += by * m.bytes
	for i := range m.protocols {
		name := m.protocols[i].Name
		if g.offered[name] += by; g.offered[name] == 0 {
			delete(g.offered, name)
		}
	}
}

// setJoin sets or clears a member's waiting JoinGroup.
func (g *group) setJoin(m *member, w *waiting) {
	switch {
	case w != nil && m.join == nil:
		g.joining++
	case w == nil && m.join != nil:
		g.joining--
	}
	m.join = w
}

// supports reports whether a member with these protocols may join the group.
func (g *group) supports(protocolType string, protocols []record.Protocol) bool {
	if g.state == Empty {
		return protocolType != "" && len(protocols) > 0
	}
	return g.protocolType == protocolType && slices.ContainsFunc(protocols, func(p record.Protocol) bool {
		return g.offered[p.Name] == len(g.members)
	})
}

// selectProtocol returns the protocol with the most votes. Each member votes for the first of its protocols that all
// members support. If the number is equal, the first one in the members' order wins.
func (g *group) selectProtocol() string {
	votes := map[string]int{}
	best := ""
	for _, m := range g.members {
		for i := range m.protocols {
			name := m.protocols[i].Name
			if g.offered[name] == len(g.members) {
				votes[name]++
				break
			}
		}
	}
	for _, m := range g.members {
		for i := range m.protocols {
			if name := m.protocols[i].Name; votes[name] > votes[best] {
				best = name
			}
		}
	}
	return best
}

// validateMember checks a request's member id and instance id. An instance id whose member was replaced is fenced
// (KIP-345).
func (g *group) validateMember(memberID string, instanceID *string) int16 {
	if instanceID != nil {
		switch m := g.static[*instanceID]; {
		case m == nil:
			return errcode.UnknownMemberID
		case m.id != memberID:
			return errcode.FencedInstanceID
		}
	}
	if g.byID[memberID] == nil {
		return errcode.UnknownMemberID
	}
	return errcode.None
}

// isCurrent reports whether a member may use a generation. After a group of KIP-848 has become classic, its members also
// have their old epochs until they join again.
func (g *group) isCurrent(m *member, generation int32) bool {
	return generation == g.generation || m.epoch > 0 && generation == m.epoch
}

func (g *group) allJoined() bool {
	return g.joining == len(g.members) && len(g.pending) == 0
}

// electJoinedLeader makes sure that the leader has rejoined, or elects another member. It returns false if none has
// rejoined.
func (g *group) electJoinedLeader() bool {
	if m := g.byID[g.leader]; m != nil && m.join != nil {
		return true
	}
	for _, m := range g.members {
		if m.join != nil {
			g.leader = m.id
			return true
		}
	}
	return false
}

// rebalanceTimeout returns the longest rebalance timeout of the members.
func (g *group) rebalanceTimeout() time.Duration {
	var longest int32
	for _, m := range g.members {
		longest = max(longest, m.rebalanceTimeoutMs)
	}
	return millis(longest)
}

// beginGeneration ends the join phase and begins a new generation.
func (g *group) beginGeneration(now time.Time) {
	g.generation++
	if g.generation < 0 {
		g.generation = 1 // overflow; negative numbers have a special meaning
	}
	clear(g.pendingSync)
	for _, m := range g.members {
		m.epoch = 0
	}
	if len(g.members) == 0 {
		g.protocol = nil
		g.updateSubscribed()
		g.moveTo(Empty, now)
		return
	}
	selected := g.selectProtocol()
	g.protocol = &selected
	g.updateSubscribed()
	g.moveTo(CompletingRebalance, now)
}

func (g *group) usesConsumerProtocol() bool { return g.protocolType == consumerProtocolType }

// subscribedTo implements anyGroup. If the subscriptions of a consumer group cannot be decoded, it returns true for all
// topics.
func (g *group) subscribedTo(topic string) bool {
	if !g.subscribedKnown {
		return g.usesConsumerProtocol()
	}
	_, ok := g.subscribed[topic]
	return ok
}

func (g *group) updateSubscribed() {
	g.subscribed, g.subscribedKnown = nil, false
	if !g.usesConsumerProtocol() {
		return
	}
	if len(g.members) == 0 {
		g.subscribedKnown = true
		return
	}
	if g.protocol == nil {
		return
	}
	topics := map[string]struct{}{}
	var lists consumer.TopicLists
	for _, m := range g.members {
		metadata, _ := m.metadata(*g.protocol)
		if !subscriptionTopics(metadata, &lists, topics) {
			return
		}
	}
	g.subscribed, g.subscribedKnown = topics, true
}

func (g *group) leaderOrNull() *string {
	if g.leader == "" {
		return nil
	}
	return &g.leader
}

// record returns the group's record for the log.
func (g *group) record() Record {
	r := groupRecord{
		protocolType:          g.protocolType,
		generation:            g.generation,
		protocol:              g.protocol,
		leader:                g.leaderOrNull(),
		currentStateTimestamp: g.stateTimestamp,
	}
	for _, m := range g.members {
		if g.protocol == nil {
			panic(fmt.Sprintf("BUG: group %q with members and no protocol", g.id))
		}
		subscription, ok := m.metadata(*g.protocol)
		if !ok {
			panic(fmt.Sprintf("BUG: member %q of group %q does not offer %q", m.id, g.id, *g.protocol))
		}
		r.members = append(r.members, memberRecord{
			memberID:         m.id,
			instanceID:       m.instanceID,
			clientID:         m.client.ID,
			clientHost:       m.client.Host,
			rebalanceTimeout: m.rebalanceTimeoutMs,
			sessionTimeout:   m.sessionTimeoutMs,
			subscription:     subscription,
			assignment:       m.assignment,
		})
	}
	return Record{Key: appendGroupKey(nil, g.id), Value: appendGroupValue(nil, r)}
}
