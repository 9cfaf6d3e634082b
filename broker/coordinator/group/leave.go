package group

import (
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// LeaveGroup handles versions 0-5 (3: several members, by instance id too; 5: reason).
func (s *Machine) LeaveGroup(now time.Time, token any, _ Client, version int16, req *kmsg.LeaveGroupRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrLeaveGroupResponse()
	if req.Group == "" {
		r.ErrorCode = errcode.InvalidGroupID
		s.reply(token, version, r)
		return s.take()
	}
	leaving := req.Members
	if version < 3 {
		m := kmsg.NewLeaveGroupRequestMember()
		m.MemberID = req.MemberID
		leaving = []kmsg.LeaveGroupRequestMember{m}
	}

	g := s.group(req.Group)
	codes, left := make([]int16, len(leaving)), false
	if consumers := s.consumers[req.Group]; consumers != nil {
		codes = s.leaveConsumers(consumers, leaving)
	} else {
		for i := range leaving {
			codes[i] = s.leave(g, &leaving[i])
			left = left || codes[i] == errcode.None
		}
	}
	for i := range leaving {
		m := kmsg.NewLeaveGroupResponseMember()
		m.MemberID, m.InstanceID, m.ErrorCode = leaving[i].MemberID, leaving[i].InstanceID, codes[i]
		r.Members = append(r.Members, m)
	}
	if version < 3 {
		r.ErrorCode, r.Members = r.Members[0].ErrorCode, nil
	}
	s.reply(token, version, r)
	if left {
		switch g.state {
		case Stable, CompletingRebalance:
			s.prepareRebalance(g)
		case PreparingRebalance:
			s.completeJoinPhase(g)
		default:
		}
	}
	return s.take()
}

// leave removes one member. Admin clients send only the instance id of static members.
func (s *Machine) leave(g *group, l *kmsg.LeaveGroupRequestMember) int16 {
	switch {
	case g == nil:
		return errcode.UnknownMemberID
	case l.MemberID == "":
		if l.InstanceID == nil || g.static[*l.InstanceID] == nil {
			return errcode.UnknownMemberID
		}
		s.removeMember(g, g.static[*l.InstanceID])
		return errcode.None
	case g.pending[l.MemberID] != nil:
		g.removePending(s, l.MemberID)
		return errcode.None
	}
	if code := g.validateMember(l.MemberID, l.InstanceID); code != errcode.None {
		return code
	}
	s.removeMember(g, g.byID[l.MemberID])
	return errcode.None
}
