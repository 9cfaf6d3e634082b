package streams

import (
	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

// CheckCommit returns the error code for an offset commit. If the member used an older epoch, allowed reports for each partition
// whether the member has had its active task since that epoch; nil allows all.
func (g *Group) CheckCommit(version int16, memberID string, epoch int32) (code int16, allowed func(topic string, partition int32) bool) {
	if epoch < 0 && g.joined == 0 {
		return errcode.None, nil // from an admin client, or a consumer that assigns its own partitions
	}
	m := g.member(memberID)
	switch {
	case m == nil:
		return errcode.UnknownMemberID, nil
	case version < consumer.OffsetCommitMin:
		return errcode.UnsupportedVersion, nil
	}
	c := m.at()
	switch {
	case epoch == c.Epoch:
		return errcode.None, nil
	case epoch < 0 || epoch > c.Epoch:
		return errcode.StaleMemberEpoch, nil
	}
	return errcode.None, func(topic string, partition int32) bool {
		id, ok := g.readerOf(topic)
		if !ok {
			return false
		}
		for _, active := range [...]record.Tasks{c.Assigned.Active, c.Revoking.Active} {
			if t, ok := active.Find(record.Task{Subtopology: id, Partition: partition}); ok {
				return t.Since <= epoch
			}
		}
		return false
	}
}

// CheckFetch returns the error code for a member that fetches committed offsets.
func (g *Group) CheckFetch(memberID *string, epoch int32) int16 {
	if memberID == nil && epoch < 0 {
		return errcode.None
	}
	var m *member
	if memberID != nil {
		m = g.member(*memberID)
	}
	switch {
	case m == nil:
		return errcode.UnknownMemberID
	case m.at().Epoch != epoch:
		return errcode.StaleMemberEpoch
	}
	return errcode.None
}
