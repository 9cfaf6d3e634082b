package group

import (
	"bytes"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// SyncGroup handles versions 0-5 (3: static members; 5: protocol type and name are checked).
//
// The leader's request has the assignment of all members, and the requests of the others wait for it. The generation is
// written to the log with the assignment.
func (s *Machine) SyncGroup(now time.Time, token any, _ Client, version int16, req *kmsg.SyncGroupRequest) Effects {
	s.begin(now)
	refuse := func(code int16) Effects {
		s.reply(token, version, syncError(code))
		return s.take()
	}
	if req.Group == "" {
		return refuse(errcode.InvalidGroupID)
	}
	if version >= 5 && (req.ProtocolType == nil || req.Protocol == nil) {
		return refuse(errcode.InconsistentGroupProtocol)
	}
	if g := s.consumers[req.Group]; g != nil {
		st := s.step(g.ID())
		s.reply(token, version, g.Sync(st, req))
		s.finish(g, st)
		return s.take()
	}
	g := s.group(req.Group)
	if g == nil || g.state == Empty {
		return refuse(errcode.UnknownMemberID)
	}
	if code := g.validateMember(req.MemberID, req.InstanceID); code != errcode.None {
		return refuse(code)
	}
	m := g.byID[req.MemberID]
	switch {
	case !g.isCurrent(m, req.Generation):
		return refuse(errcode.IllegalGeneration)
	case req.ProtocolType != nil && *req.ProtocolType != g.protocolType,
		req.Protocol != nil && g.protocol != nil && *req.Protocol != *g.protocol:
		return refuse(errcode.InconsistentGroupProtocol)
	}

	switch g.state {
	case PreparingRebalance:
		return refuse(errcode.RebalanceInProgress)
	case CompletingRebalance:
		// An older SyncGroup of this member may still wait. Its client no longer does, but each request must get an
		// answer.
		s.completeSync(m, syncError(errcode.RebalanceInProgress))
		m.sync = &waiting{token, version}
		s.synced(g, m)
		if g.leader == m.id {
			s.assign(g, req)
		}
	case Stable:
		s.synced(g, m)
		s.reply(token, version, g.syncResponse(m))
	default:
		return refuse(errcode.UnknownMemberID)
	}
	return s.take()
}

// assign applies the leader's assignment, which completes the generation.
func (s *Machine) assign(g *group, req *kmsg.SyncGroupRequest) {
	if assignmentBytes(req) > s.cfg.BytesMax {
		s.answerSyncs(g, errcode.GroupMaxSizeReached)
		s.prepareRebalance(g)
		return
	}
	assignments := make(map[string][]byte, len(req.GroupAssignment))
	for i := range req.GroupAssignment {
		assignments[req.GroupAssignment[i].MemberID] = req.GroupAssignment[i].MemberAssignment
	}
	for _, m := range g.members {
		m.assignment = bytes.Clone(assignments[m.id])
	}
	generation := g.generation
	// As in Kafka, the record is created before the state changes to Stable, so that its timestamp is the start of the
	// completing phase.
	s.write(g.record())
	s.onReject(func(s *Machine) {
		if g.state != Stable || g.generation != generation {
			return
		}
		// The members have got an error instead of their assignment, and must join again.
		for _, m := range g.members {
			m.assignment = nil
		}
		s.prepareRebalance(g)
	})
	g.moveTo(Stable, s.now)
	s.answerSyncs(g, errcode.None)
}

// answerSyncs answers all waiting SyncGroup requests.
func (s *Machine) answerSyncs(g *group, code int16) {
	for _, m := range g.members {
		if m.sync == nil {
			continue
		}
		r := syncError(code)
		if code == errcode.None {
			r = g.syncResponse(m)
		}
		s.completeSync(m, r)
		// The session may have expired while the member waited, which was ignored. Restart it.
		s.touch(m)
	}
}

// synced records that a member has sent SyncGroup.
func (s *Machine) synced(g *group, m *member) {
	delete(g.pendingSync, m.id)
	if len(g.pendingSync) == 0 && g.syncTimer != nil {
		s.timers.disarm(g.syncTimer)
	}
}

func (g *group) syncResponse(m *member) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	r.Protocol = g.protocol
	if g.protocolType != "" {
		r.ProtocolType = kmsg.StringPtr(g.protocolType)
	}
	r.MemberAssignment = m.assignment
	return r
}

func syncError(code int16) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	r.ErrorCode = code
	return r
}

// completeSync answers a member's waiting SyncGroup, if there is one.
func (s *Machine) completeSync(m *member, r *kmsg.SyncGroupResponse) {
	if w := m.sync; w != nil {
		m.sync = nil
		s.reply(w.token, w.version, r)
	}
}
