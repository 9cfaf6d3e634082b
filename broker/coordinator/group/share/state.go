package share

import (
	"bytes"
	"maps"
	"slices"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

// ByPolicy is the start offset of a partition that the group has not read yet. The leader determines the first offset
// from the group's settings.
const ByPolicy int64 = -1

// noLeader is the leader epoch of a state that no leader has loaded. A leader that has an older state, from before it was deleted,
// cannot save that in its place.
const noLeader int32 = -1

// LoadState returns the group's state in a partition to the partition's leader. Leaders with an older epoch cannot save a
// state after that.
func (g *Group) LoadState(s *Step, topic record.TopicID, partition, leaderEpoch int32) (*record.ShareState, int16) {
	p := place{topic, partition}
	if g.state(p) == nil {
		if code := g.begin(s, p); code != errcode.None {
			return nil, code
		}
	}
	st := g.state(p)
	switch {
	case leaderEpoch < st.LeaderEpoch:
		return nil, errcode.FencedLeaderEpoch
	case leaderEpoch > st.LeaderEpoch:
		next := *st
		next.LeaderEpoch, next.Write = leaderEpoch, 0
		g.put(s, p, &next)
	}
	return g.state(p), errcode.None
}

// begin creates the states of a topic that the group has not read yet. A partition that was added to the topic later
// starts at its first record.
func (g *Group) begin(s *Step, p place) int16 {
	name, known := s.Topics.Name(p.topic)
	if _, n, ok := s.Topics.Topic(name); !known || !ok || p.partition < 0 || p.partition >= n {
		return errcode.UnknownTopicOrPartition
	} else if g.states[p.topic] == nil {
		for i := range n {
			g.put(s, place{p.topic, i}, &record.ShareState{LeaderEpoch: noLeader, Start: ByPolicy})
		}
		return errcode.None
	}
	g.put(s, p, &record.ShareState{LeaderEpoch: noLeader})
	return errcode.None
}

// state returns the group's state in a partition; nil if there is none.
func (g *Group) state(p place) *record.ShareState { return g.states[p.topic][p.partition] }

// setState sets the group's state in a partition; nil removes it.
func (g *Group) setState(p place, st *record.ShareState) {
	partitions := g.states[p.topic]
	switch {
	case st == nil:
		if delete(partitions, p.partition); len(partitions) == 0 {
			delete(g.states, p.topic)
		}
	case partitions == nil:
		g.states[p.topic] = map[int32]*record.ShareState{p.partition: st}
	default:
		partitions[p.partition] = st
	}
}

func (g *Group) put(s *Step, p place, st *record.ShareState) {
	g.write(s, record.KindShareState, record.PartitionKey(p.topic, p.partition), st)
}

// SaveState stores the state from a partition's leader. It refuses late and outdated changes.
func (g *Group) SaveState(s *Step, topic record.TopicID, partition int32, next *record.ShareState) int16 {
	p := place{topic, partition}
	switch st := g.state(p); {
	case st == nil:
		return errcode.UnknownTopicOrPartition
	case next.Epoch != st.Epoch:
		return errcode.FencedStateEpoch
	case next.LeaderEpoch != st.LeaderEpoch:
		return errcode.FencedLeaderEpoch
	case next.Write <= st.Write:
		return errcode.InvalidRequest
	}
	g.put(s, p, next)
	return errcode.None
}

// Offset is the position of the group in a partition.
type Offset struct {
	Topic       record.TopicID
	Partition   int32
	Start       int64 // ByPolicy if the group has not read the partition yet
	Done        int64 // number of records above Start that are done
	LeaderEpoch int32
}

// Offsets returns the positions in all partitions that the group has a state for, by topic.
func (g *Group) Offsets() []Offset {
	var all []Offset
	for _, p := range g.places(g.topics()...) {
		st := g.state(p)
		o := Offset{Topic: p.topic, Partition: p.partition, Start: st.Start, LeaderEpoch: max(st.LeaderEpoch, 0)}
		for _, r := range st.Runs {
			if r.State != 0 {
				o.Done += r.Last - r.First + 1
			}
		}
		all = append(all, o)
	}
	return all
}

// topics returns the topics that the group has a state in, ascending.
func (g *Group) topics() []record.TopicID {
	return slices.SortedFunc(maps.Keys(g.states), func(a, b record.TopicID) int { return bytes.Compare(a[:], b[:]) })
}

// places returns the partitions of these topics that the group has a state in.
func (g *Group) places(topics ...record.TopicID) (all []place) {
	for _, topic := range topics {
		for _, partition := range slices.Sorted(maps.Keys(g.states[topic])) {
			all = append(all, place{topic, partition})
		}
	}
	return all
}

// SetStart sets the start offset of an empty group. Leaders with the old state cannot save it any more.
func (g *Group) SetStart(s *Step, topic record.TopicID, partition int32, start int64) *consumer.Refusal {
	if refused := g.mustBeEmpty(); refused != nil {
		return refused
	}
	return g.Restart(s, topic, partition, start)
}

// Restart is SetStart for a topic that no member reads, even if the group has members.
func (g *Group) Restart(s *Step, topic record.TopicID, partition int32, start int64) *consumer.Refusal {
	if g.epoch == nil { // offsets may be set before the first member joins
		g.write(s, record.KindShareEpoch, "", &record.ShareEpoch{Epoch: g.Epoch(), Hash: g.hash(s.Topics)})
	}
	p, next := place{topic, partition}, record.ShareState{LeaderEpoch: noLeader, Start: start}
	if st := g.state(p); st != nil {
		next.Epoch, next.LeaderEpoch, next.Write = st.Epoch+1, st.LeaderEpoch, st.Write
	} else if code := g.begin(s, p); code != errcode.None {
		return refuse(code, "This server does not host this topic-partition.")
	}
	g.put(s, p, &next)
	return nil
}

// Forget deletes the state of an empty group in a topic, so that it starts again by its settings.
func (g *Group) Forget(s *Step, topic record.TopicID) *consumer.Refusal {
	if refused := g.mustBeEmpty(); refused != nil {
		return refused
	}
	g.forget(s, topic)
	return nil
}

func (g *Group) mustBeEmpty() *consumer.Refusal {
	if len(g.members) > 0 {
		return refuse(errcode.NonEmptyGroup, "The group is not empty.")
	}
	return nil
}

// ForgetDeletedTopics deletes the group's state in topics that do not exist any more. It returns the number of topics that it has
// visited.
func (g *Group) ForgetDeletedTopics(s *Step) (visits int) {
	visits = len(g.states)
	for _, topic := range g.topics() {
		if _, exists := s.Topics.Name(topic); !exists {
			g.forget(s, topic)
		}
	}
	return visits
}

// forget deletes the group's state in a topic.
func (g *Group) forget(s *Step, topic record.TopicID) {
	for _, p := range g.places(topic) {
		g.write(s, record.KindShareState, record.PartitionKey(p.topic, p.partition), nil)
	}
}
