package share

import (
	"cmp"
	"slices"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// State returns Kafka's name of the group's state.
func (g *Group) State() string {
	if len(g.members) == 0 {
		return "Empty"
	}
	return "Stable"
}

// Snapshot is a group at one time. Describe may be called on any goroutine, and takes long for many members with many topics.
type Snapshot struct {
	id, state string
	epoch     int32
	topics    consumer.Topics
	members   []snapped
}

// snapped is a member in a snapshot.
type snapped struct {
	id    string
	epoch int32
	sub   record.ShareMember
}

// Snapshot returns the present state of the group.
func (g *Group) Snapshot(topics consumer.Topics) *Snapshot {
	x := &Snapshot{g.id, g.State(), g.Epoch(), topics, make([]snapped, 0, len(g.members))}
	for _, m := range g.members {
		x.members = append(x.members, snapped{m.id, m.told, *m.sub})
	}
	return x
}

// Describe returns the group and its members for the response to ShareGroupDescribe.
func (x *Snapshot) Describe() kmsg.ShareGroupDescribeResponseGroup {
	slices.SortFunc(x.members, func(a, b snapped) int { return cmp.Compare(a.id, b.id) })
	g := New(x.id)
	for i := range x.members {
		g.setMember(x.members[i].id, &x.members[i].sub)
	}
	r := kmsg.NewShareGroupDescribeResponseGroup()
	r.GroupID, r.GroupState, r.GroupEpoch, r.AssignmentEpoch, r.Assignor = x.id, x.state, x.epoch, x.epoch, "simple"
	for i := range x.members {
		m := &x.members[i]
		rm := kmsg.NewShareGroupDescribeResponseGroupMember()
		rm.MemberID, rm.MemberEpoch, rm.ClientID, rm.ClientHost, rm.SubscribedTopicNames = m.id, m.epoch, m.sub.ClientID, m.sub.ClientHost, m.sub.Topics
		if m.sub.RackID != "" {
			rm.RackID = &m.sub.RackID
		}
		rm.Assignment.TopicPartitions = slices.Grow(rm.Assignment.TopicPartitions, len(m.sub.Topics))
		g.assigned(x.topics, g.members[m.id], func(topic string, id record.TopicID, partitions []int32) {
			t := kmsg.NewShareGroupDescribeResponseGroupMemberAssignmentTopicPartition()
			t.TopicID, t.Topic, t.Partitions = id, topic, partitions
			rm.Assignment.TopicPartitions = append(rm.Assignment.TopicPartitions, t)
		})
		r.Members = append(r.Members, rm)
	}
	return r
}
