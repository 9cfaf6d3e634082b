package share

import (
	"encoding/binary"
	"hash/fnv"
	"math/bits"
	"slices"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topicset"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// subscribers has the members that subscribe to a topic.
type subscribers struct {
	seats seatSet
	count int
	// turn is the number of partitions of the subscribed topics with lower names. Group.hash updates it.
	turn int
}

// seatSet is a set of members, with one bit for each index in Group.seats.
type seatSet []uint64

func (s *seatSet) add(seat int) {
	for len(*s) <= seat/64 {
		*s = append(*s, 0)
	}
	(*s)[seat/64] |= 1 << (seat % 64)
}

func (s seatSet) remove(seat int) { s[seat/64] &^= 1 << (seat % 64) }

// common returns the number of members that are in both sets.
func (s seatSet) common(o seatSet) (n int) {
	for i := range min(len(s), len(o)) {
		n += bits.OnesCount64(s[i] & o[i])
	}
	return n
}

// setMember sets the record of a member, and updates the subscribers of its old and new topics. A nil sub removes the member.
func (g *Group) setMember(id string, sub *record.ShareMember) {
	m := g.members[id]
	if m == nil {
		m = g.addMember(id)
	}
	old := m.topics
	for _, t := range old {
		t.Data.seats.remove(m.seat)
		t.Data.count--
	}
	if m.sub = sub; sub == nil {
		delete(g.members, id)
		g.seats[m.seat] = nil
	} else {
		m.topics = g.names.Add(sub.Topics)
		sub.Topics = topicset.Names(m.topics)
		for _, t := range m.topics {
			t.Data.seats.add(m.seat)
			t.Data.count++
		}
	}
	g.names.Remove(old)
}

// addMember adds a member without a record, on the first free seat.
func (g *Group) addMember(id string) *member {
	m := &member{id: id, seat: slices.Index(g.seats, nil)}
	if m.seat < 0 {
		m.seat, g.seats = len(g.seats), append(g.seats, nil)
	}
	g.members[id], g.seats[m.seat] = m, m
	return m
}

// hash returns a hash of the subscribed topics with their ids and partition counts. It is stored in the log: with another
// function each group would get a new epoch after an upgrade of the broker.
func (g *Group) hash(cluster consumer.Topics) int64 {
	topics, revision := g.names.Existing(cluster)
	if revision == g.hashed && len(topics) > 0 {
		return g.lastHash
	}
	sum, turn := fnv.New64a(), 0
	var b []byte
	for _, t := range topics {
		if t.Partitions == 0 {
			continue
		}
		b = binary.BigEndian.AppendUint32(append(append(b[:0], t.Name...), t.ID[:]...), uint32(t.Partitions))
		_, _ = sum.Write(b) // writes to a hash never fail
		t.Data.turn = turn
		turn += int(t.Partitions)
	}
	g.hashed, g.lastHash = revision, int64(sum.Sum64())
	return g.lastHash
}

// assigned calls f with a member's partitions in each of its existing topics, ascending by name.
//
// The partitions of a topic go to its subscribers in turn, in the order of their ids, until each partition and each subscriber has at
// least one. So a member's partitions follow from its rank among the subscribers, and those of other members need not be computed.
func (g *Group) assigned(cluster consumer.Topics, m *member, f func(topic string, id record.TopicID, partitions []int32)) {
	g.hash(cluster)
	var lower seatSet
	for _, o := range g.seats {
		if o != nil && o.id < m.id {
			lower.add(o.seat)
		}
	}
	for _, t := range m.topics {
		members, partitions := t.Data.count, int(t.Partitions)
		if partitions == 0 {
			continue
		}
		var list []int32
		first := (t.Data.seats.common(lower) + members - t.Data.turn%members) % members
		for n := first; n < max(partitions, members); n += members {
			list = append(list, int32(n%partitions))
		}
		f(t.Name, t.ID, list)
	}
}

// SubscribedTo reports whether a member subscribes to a topic.
func (g *Group) SubscribedTo(topic string) bool { return g.names.Has(topic) }

// assignmentOf returns a member's partitions for the response to its heartbeat.
func (g *Group) assignmentOf(s *Step, m *member) *kmsg.ShareGroupHeartbeatResponseAssignment {
	r := kmsg.NewShareGroupHeartbeatResponseAssignment()
	r.TopicPartitions = make([]kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition, 0, len(m.topics))
	g.assigned(s.Topics, m, func(_ string, id record.TopicID, partitions []int32) {
		t := kmsg.NewShareGroupHeartbeatResponseAssignmentTopicPartition()
		t.TopicID, t.Partitions = id, partitions
		r.TopicPartitions = append(r.TopicPartitions, t)
	})
	return &r
}
