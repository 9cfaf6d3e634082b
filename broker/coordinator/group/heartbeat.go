package group

import (
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Heartbeat handles versions 0-4 (3: static members). It extends the member's session, and reports a rebalance in
// progress.
func (s *Machine) Heartbeat(now time.Time, token any, _ Client, version int16, req *kmsg.HeartbeatRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrHeartbeatResponse()
	r.ErrorCode = s.heartbeat(req)
	s.reply(token, version, r)
	return s.take()
}

func (s *Machine) heartbeat(req *kmsg.HeartbeatRequest) int16 {
	if req.Group == "" {
		return errcode.InvalidGroupID
	}
	if g := s.consumers[req.Group]; g != nil {
		st := s.step(g.ID())
		code := g.Beat(st, req)
		s.finish(g, st)
		return code
	}
	g := s.group(req.Group)
	if g == nil {
		return errcode.UnknownMemberID
	}
	if code := g.validateMember(req.MemberID, req.InstanceID); code != errcode.None {
		return code
	}
	m := g.byID[req.MemberID]
	if !g.isCurrent(m, req.Generation) {
		return errcode.IllegalGeneration
	}
	s.touch(m)
	if g.state == PreparingRebalance {
		return errcode.RebalanceInProgress
	}
	return errcode.None
}
