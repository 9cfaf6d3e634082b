package group

import (
	"maps"
	"slices"

	"millrace/broker/coordinator/group/consumer"
)

// anyGroup has the methods that offsets and admin requests need from groups of all types.
type anyGroup interface {
	typeName() string
	protocolTypeName() string
	stateName() string
	hasMembers() bool
	expectsMembers() bool // a member has got an id but has not joined yet
	// subscribedTo reports whether members read a topic, so that its offsets must not be deleted.
	subscribedTo(topic string) bool
	// retainedSince returns a function for the time, in Unix milliseconds, when the retention of an offset began. It
	// returns false if no offset of the group may expire now.
	retainedSince() (func(offset) int64, bool)
	// delete removes the group but not its offsets. The group must have no members.
	delete(s *Machine)
}

// anyGroup returns a group, or nil if it does not exist.
func (s *Machine) anyGroup(id string) anyGroup {
	if g := s.groups[id]; g != nil {
		return g
	}
	if g := s.consumers[id]; g != nil {
		return g
	}
	if g := s.shares[id]; g != nil {
		return g
	}
	if g := s.streams[id]; g != nil {
		return g
	}
	return nil
}

// groupIDs returns the ids of all groups, sorted.
func (s *Machine) groupIDs() []string {
	ids := s.unsortedIDs()
	slices.Sort(ids)
	return ids
}

func (s *Machine) unsortedIDs() []string {
	ids := slices.AppendSeq(make([]string, 0, len(s.groups)+len(s.consumers)), maps.Keys(s.groups))
	ids = slices.AppendSeq(ids, maps.Keys(s.consumers))
	ids = slices.AppendSeq(ids, maps.Keys(s.shares))
	return slices.AppendSeq(ids, maps.Keys(s.streams))
}

func (g *group) typeName() string         { return "classic" }
func (g *group) protocolTypeName() string { return g.protocolType }
func (g *group) stateName() string        { return g.state.String() }
func (g *group) hasMembers() bool         { return g.state != Empty }
func (g *group) expectsMembers() bool     { return len(g.pending) > 0 }

func (g *consumerGroup) typeName() string               { return "consumer" }
func (g *consumerGroup) protocolTypeName() string       { return consumer.ClassicProtocol }
func (g *consumerGroup) stateName() string              { return g.State() }
func (g *consumerGroup) hasMembers() bool               { return g.Len() > 0 }
func (g *consumerGroup) expectsMembers() bool           { return false }
func (g *consumerGroup) subscribedTo(topic string) bool { return g.SubscribedTo(topic) }
func (g *consumerGroup) delete(s *Machine)              { s.deleteConsumers(g) }

func (g *consumerGroup) retainedSince() (func(offset) int64, bool) { return retained(g.Emptied()) }

// retained implements retainedSince for groups whose log has the time when the last member left. ok is false if there are
// members.
func retained(emptied int64, ok bool) (func(offset) int64, bool) {
	if !ok {
		return func(o offset) int64 { return o.commitTimestampMs }, true // only offsets of topics without subscribers expire
	}
	return func(o offset) int64 { return max(emptied, o.commitTimestampMs) }, true
}
