package consumer

import (
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

// OffsetCommitMin is the lowest version of OffsetCommit for members with the new protocol, the first with a member epoch.
const OffsetCommitMin = 9

// CheckCommit returns the error code for an offset commit. If the member used an older epoch, allowed reports for each
// partition whether the member has owned it since that epoch; nil allows all.
func (g *Group) CheckCommit(version int16, memberID string, epoch int32) (code int16, allowed func(topic record.TopicID, partition int32) bool) {
	if epoch < 0 && g.Len() == 0 {
		return errcode.None, nil // from an admin client, or a consumer that assigns its own partitions
	}
	m := g.member(memberID)
	if m == nil {
		return errcode.UnknownMemberID, nil
	}
	if m.sub.Classic == nil && version < OffsetCommitMin {
		return errcode.UnsupportedVersion, nil
	}
	c := m.at()
	switch {
	case epoch == c.Epoch:
		return errcode.None, nil
	case epoch < 0 || epoch > c.Epoch:
		return m.stale(), nil
	}
	return errcode.None, func(topic record.TopicID, partition int32) bool {
		for _, a := range [...]record.Assignment{c.Assigned, c.Revoking} {
			if since, ok := a.Since(topic, partition); ok {
				return since <= epoch
			}
		}
		return false
	}
}

// StaleCode returns the error code for a commit whose epoch does not allow it.
func (g *Group) StaleCode(memberID string) int16 {
	if m := g.member(memberID); m != nil {
		return m.stale()
	}
	return errcode.UnknownMemberID
}

func (m *member) stale() int16 {
	if m.sub.Classic != nil {
		return errcode.IllegalGeneration
	}
	return errcode.StaleMemberEpoch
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
		return m.stale()
	}
	return errcode.None
}
