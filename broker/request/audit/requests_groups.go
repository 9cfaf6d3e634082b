package audit

import (
	"slices"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func groupsToDelete(_ Names, q *kmsg.DeleteGroupsRequest) (items []Item) {
	for _, id := range q.Groups {
		items = append(items, keyed(id, group(id), nil))
	}
	return items
}

func groupsDeleted(r *kmsg.DeleteGroupsResponse, o *outcomes) {
	for _, g := range r.Groups {
		o.add(g.Group, g.ErrorCode)
	}
}

// removedByAdmin is the reason that Kafka's admin client gives by default.
const removedByAdmin = "member was removed by an admin"

// removesMembers tells an operator's request from that of a member which leaves, and so knows its own member id.
func removesMembers(q *kmsg.LeaveGroupRequest) bool {
	return len(q.Members) > 1 || slices.ContainsFunc(q.Members, func(m kmsg.LeaveGroupRequestMember) bool {
		return m.MemberID == "" || orElse(m.Reason, "") == removedByAdmin
	})
}

func membersToRemove(_ Names, q *kmsg.LeaveGroupRequest) (items []Item) {
	for i, m := range q.Members {
		items = append(items, keyed(i, group(q.Group), Fields{"member": m.MemberID, "instance": orElse(m.InstanceID, "")}))
	}
	return items
}

func membersRemoved(r *kmsg.LeaveGroupResponse, o *outcomes) {
	o.top(r.ErrorCode)
	for i, m := range r.Members {
		o.add(i, m.ErrorCode)
	}
}

// committed is the key of an offset. A version of OffsetCommit has either the topic's name or its id.
type committed struct {
	partition
	id [16]byte
}

func offsetsToSet(n Names, q *kmsg.OffsetCommitRequest) (items []Item) {
	for _, t := range q.Topics {
		name := n.topic(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			key := committed{partition{t.Topic, p.Partition}, t.TopicID}
			items = append(items, ofOffsets(key, q.Group, name, Fields{"partition": p.Partition, "offset": p.Offset}))
		}
	}
	return items
}

// offsetsSet adds each code under both keys, because the handler completes the name or the id.
func offsetsSet(r *kmsg.OffsetCommitResponse, o *outcomes) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			o.add(committed{partition: partition{t.Topic, p.Partition}}, p.ErrorCode)
			o.add(committed{partition{index: p.Partition}, t.TopicID}, p.ErrorCode)
		}
	}
}

// CommittedAgain counts a further commit of a connection for a group of which it is no member. The first one is a change,
// because that is how tools reset offsets. Consumers that assign their partitions themselves commit in the same way, some
// after each record.
func (t *Trail) CommittedAgain(who Actor, groupID string, resp *kmsg.OffsetCommitResponse) {
	for _, one := range resp.Topics {
		if slices.ContainsFunc(one.Partitions, func(p kmsg.OffsetCommitResponseTopicPartition) bool { return p.ErrorCode == errcode.None }) {
			t.count(&t.commits, eventOf(who, kmsg.OffsetCommit.Name(), Item{Resource: clip(group(groupID)), Result: OK}))
			return
		}
	}
}

func offsetsToDelete(_ Names, q *kmsg.OffsetDeleteRequest) (items []Item) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			items = append(items, ofOffsets(partition{t.Topic, p.Partition}, q.Group, t.Topic, Fields{"partition": p.Partition}))
		}
	}
	return items
}

func offsetsDeleted(r *kmsg.OffsetDeleteResponse, o *outcomes) {
	o.top(r.ErrorCode)
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			o.add(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}
}

func shareOffsetsToSet(_ Names, q *kmsg.AlterShareGroupOffsetsRequest) (items []Item) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			items = append(items, ofOffsets(partition{t.Topic, p.Partition}, q.GroupID, t.Topic, Fields{"partition": p.Partition, "offset": p.StartOffset}))
		}
	}
	return items
}

func shareOffsetsSet(r *kmsg.AlterShareGroupOffsetsResponse, o *outcomes) {
	o.top(r.ErrorCode)
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			o.add(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}
}

func shareOffsetsToDelete(_ Names, q *kmsg.DeleteShareGroupOffsetsRequest) (items []Item) {
	for _, t := range q.Topics {
		items = append(items, ofOffsets(t.Topic, q.GroupID, t.Topic, Fields{}))
	}
	return items
}

func shareOffsetsDeleted(r *kmsg.DeleteShareGroupOffsetsResponse, o *outcomes) {
	o.top(r.ErrorCode)
	for _, t := range r.Topics {
		o.add(t.Topic, t.ErrorCode)
	}
}
