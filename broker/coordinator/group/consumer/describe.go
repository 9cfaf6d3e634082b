package consumer

import (
	"cmp"
	"slices"

	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// State returns Kafka's name of the group's state.
func (g *Group) State() string {
	return stateOf(g.Epoch(), g.targetEpoch(), g.Len(), func(i int) *record.Current { return g.roster[i].of.current })
}

// stateOf returns the state of a group with n members. current returns the state of each.
func stateOf(epoch, target int32, n int, current func(i int) *record.Current) string {
	switch {
	case n == 0:
		return "Empty"
	case epoch > target:
		return "Assigning"
	}
	for i := range n {
		if c := current(i); c == nil || c.State != record.Stable || c.Epoch != target {
			return "Reconciling"
		}
	}
	return "Stable"
}

// Snapshot is a group at one time. Its methods may be called on any goroutine, and take long for thousands of members.
type Snapshot struct {
	id, assignor  string
	epoch, target int32
	topics        Topics
	members       []snapped
}

// snapped is a member in a snapshot. Records are not modified.
type snapped struct {
	id      string
	topics  []string
	sub     *record.Member
	target  record.Assignment
	current *record.Current
}

// Snapshot returns the present state of the group.
func (g *Group) Snapshot(s *Step) *Snapshot {
	x := &Snapshot{g.id, g.assignor(s), g.Epoch(), g.targetEpoch(), s.Topics, make([]snapped, len(g.roster))}
	for i := range g.roster {
		m := &g.roster[i]
		x.members[i] = snapped{m.of.id, m.sub.topics, m.of.sub, m.target, m.of.current}
	}
	return x
}

// Describe returns the group and its members for the answer to ConsumerGroupDescribe.
func (x *Snapshot) Describe() kmsg.ConsumerGroupDescribeResponseGroup {
	r := kmsg.NewConsumerGroupDescribeResponseGroup()
	r.Group, r.Epoch, r.AssignmentEpoch, r.AssignorName = x.id, x.epoch, x.target, x.assignor
	r.State = stateOf(x.epoch, x.target, len(x.members), func(i int) *record.Current { return x.members[i].current })
	slices.SortFunc(x.members, func(a, b snapped) int { return cmp.Compare(a.id, b.id) })
	r.Members = make([]kmsg.ConsumerGroupDescribeResponseGroupMember, len(x.members))
	for i := range x.members {
		m, rm := &x.members[i], &r.Members[i]
		*rm = kmsg.NewConsumerGroupDescribeResponseGroupMember()
		current := cmp.Or(m.current, new(record.Current))
		rm.MemberID, rm.MemberEpoch = m.id, current.Epoch
		rm.InstanceID, rm.RackID, rm.SubscribedTopicRegex = orNull(m.sub.InstanceID), orNull(m.sub.RackID), &m.sub.Regex
		rm.ClientID, rm.ClientHost, rm.SubscribedTopics = m.sub.ClientID, m.sub.ClientHost, m.topics
		rm.Assignment, rm.TargetAssignment = withNames(x.topics, current.Assigned.Union(current.Revoking)), withNames(x.topics, m.target)
		if rm.MemberType = 1; m.sub.Classic != nil {
			rm.MemberType = 0
		}
	}
	return r
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// withNames returns an assignment with the names of its topics. It omits deleted topics.
func withNames(topics Topics, a record.Assignment) kmsg.Assignment {
	r := kmsg.NewAssignment()
	for _, p := range a {
		name, ok := topics.Name(p.Topic)
		if !ok {
			continue
		}
		t := kmsg.NewAssignmentTopicPartition()
		t.TopicID, t.Topic, t.Partitions = p.Topic, name, p.List
		r.TopicPartitions = append(r.TopicPartitions, t)
	}
	return r
}
