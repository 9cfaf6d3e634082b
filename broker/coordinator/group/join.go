package group

import (
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
	"millrace/internal/printable"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// JoinGroup handles versions 0-9.
//
//	1  separate rebalance and session timeouts (KIP-62)
//	4  MEMBER_ID_REQUIRED: the client must repeat the request with the assigned member id (KIP-394)
//	5  static members (KIP-345)
//	7  protocol type in the response
//	8  reason (KIP-800)
//	9  skipAssignment: a static leader that has rejoined must not assign partitions (KIP-814)
//
// The answer is sent when the generation begins: when all members have joined, or when the rebalance timeout has removed
// the others.
func (s *Machine) JoinGroup(now time.Time, token any, rc Client, version int16, req *kmsg.JoinGroupRequest) Effects {
	s.begin(now)
	refuse := func(memberID string, code int16) Effects {
		s.reply(token, version, joinError(memberID, code))
		return s.take()
	}
	switch {
	case req.Group == "" || len(req.Group) > stringBytesMax:
		return refuse(req.MemberID, errcode.InvalidGroupID)
	case len(req.Protocols) > protocolsMax || !joinFitsRecord(rc, req):
		return refuse(req.MemberID, errcode.InvalidRequest)
	case millis(req.SessionTimeoutMillis) < s.cfg.MinSessionTimeout || millis(req.SessionTimeoutMillis) > s.cfg.MaxSessionTimeout:
		return refuse(req.MemberID, errcode.InvalidSessionTimeout)
	}
	if s.shares[req.Group] != nil {
		return refuse(req.MemberID, errcode.InconsistentGroupProtocol)
	}
	if g := s.streams[req.Group]; g != nil && g.hasMembers() {
		return refuse("", errcode.InconsistentGroupProtocol)
	}
	consumers := s.consumers[req.Group]
	if consumers != nil && consumers.Len() > 0 {
		s.joinConsumers(consumers, token, rc, version, req)
		return s.take()
	}
	j := joinCall{token: token, version: version, client: rc, req: req, rebalanceTimeoutMs: req.RebalanceTimeoutMillis}
	if version < 1 {
		j.rebalanceTimeoutMs = req.SessionTimeoutMillis
	}

	g := s.group(req.Group)
	isNew := g == nil
	if isNew {
		if req.MemberID != "" {
			return refuse(req.MemberID, errcode.UnknownMemberID)
		}
		g = newGroup(req.Group, now)
		// Numbers never fall.
		if consumers != nil {
			g.generation = consumers.Epoch()
		} else if old := s.streams[req.Group]; old != nil {
			g.generation = old.Epoch()
		}
	}
	j.g, j.protocols = g, protocolsOf(req)

	switch {
	case !s.acceptsMember(g, req.MemberID):
		if m := g.byID[req.MemberID]; m != nil {
			g.remove(s, m)
		}
		g.removePending(s, req.MemberID)
		s.completeJoinPhase(g) // the other members need not wait for this one
		return refuse("", errcode.GroupMaxSizeReached)
	case !g.supports(req.ProtocolType, j.protocols):
		return refuse(req.MemberID, errcode.InconsistentGroupProtocol)
	case !s.hasRoom(&j):
		if m := j.joiner(); m != nil { // this also shrinks a group that comes from a broker with a higher limit
			s.removeMember(g, m)
			s.memberLeft(g)
		}
		g.removePending(s, req.MemberID)
		s.completeJoinPhase(g)
		return refuse("", errcode.GroupMaxSizeReached)
	case isNew:
		s.found(g)
	}
	if req.MemberID == "" {
		s.joinNew(j)
	} else {
		s.joinKnown(j)
	}
	return s.take()
}

// joinCall is a JoinGroup request in progress.
type joinCall struct {
	token              any
	version            int16
	client             Client
	req                *kmsg.JoinGroupRequest
	g                  *group
	protocols          []record.Protocol
	rebalanceTimeoutMs int32
}

func (j *joinCall) reply(s *Machine, r *kmsg.JoinGroupResponse) { s.reply(j.token, j.version, r) }

// joinFitsRecord reports whether a group record can hold the strings of a request. Records have 16-bit lengths, flexible
// requests do not.
func joinFitsRecord(rc Client, req *kmsg.JoinGroupRequest) bool {
	const uuidBytes = 40 // at least the length of the suffix of new member ids
	longest := max(len(rc.ID)+uuidBytes, len(rc.Host), len(req.MemberID), len(req.ProtocolType))
	if req.InstanceID != nil {
		longest = max(longest, len(printable.Valid(*req.InstanceID))+uuidBytes) // see newMemberID
	}
	for i := range req.Protocols {
		longest = max(longest, len(req.Protocols[i].Name))
	}
	return longest <= stringBytesMax
}

// found adds a new group to the machine and writes its record, without members.
func (s *Machine) found(g *group) {
	s.groups[g.id] = g
	s.write(g.record())
	s.onReject(func(s *Machine) {
		if s.groups[g.id] != g {
			return
		}
		for _, m := range g.members {
			s.completeJoin(g, m, joinError("", s.rejectCode))
		}
		s.drop(g)
	})
	if old := s.consumers[g.id]; old != nil {
		s.deleteConsumers(old)
	}
	if old := s.streams[g.id]; old != nil {
		old.delete(s)
	}
}

// acceptsMember reports whether group.max.size allows a member to join (KIP-389).
func (s *Machine) acceptsMember(g *group, memberID string) bool {
	m := g.byID[memberID]
	switch g.state {
	case PreparingRebalance:
		// Count waiting members only. Those that rejoin last are refused, which also shrinks a group after group.max.size
		// was lowered.
		return m != nil && m.join != nil || g.joining < s.cfg.MaxSize
	case CompletingRebalance, Stable:
		return m != nil || len(g.members) < s.cfg.MaxSize
	default:
		return true
	}
}

// joinNew handles a join without a member id.
func (s *Machine) joinNew(j joinCall) {
	g, instanceID := j.g, j.req.InstanceID
	if instanceID != nil {
		id := s.newMemberID(*instanceID)
		if old := g.static[*instanceID]; old != nil {
			s.replaceStatic(j, old, id)
			return
		}
		s.addMember(j, id)
		return
	}
	id := s.newMemberID(j.client.ID)
	if j.version < 4 {
		s.addMember(j, id)
		return
	}
	if len(g.pending) >= s.cfg.PendingMembersMax {
		j.reply(s, joinError("", errcode.GroupMaxSizeReached))
		return
	}
	// If the client does not come back with this id, the group must not wait longer than its session timeout.
	t := newTimer(func(s *Machine) {
		delete(g.pending, id)
		s.pendingLeft(g)
	})
	g.pending[id] = t
	s.timers.arm(t, s.now.Add(millis(j.req.SessionTimeoutMillis)))
	j.reply(s, joinError(id, errcode.MemberIDRequired))
}

// joinKnown handles a join with a member id.
func (s *Machine) joinKnown(j joinCall) {
	g, id := j.g, j.req.MemberID
	if g.pending[id] != nil {
		if j.req.InstanceID != nil { // only dynamic members get an id before they join
			j.reply(s, joinError(id, errcode.UnknownServerError))
			return
		}
		s.addMember(j, id)
		return
	}
	if code := g.validateMember(id, j.req.InstanceID); code != errcode.None {
		j.reply(s, joinError(id, code))
		return
	}
	m := g.byID[id]
	switch g.state {
	case PreparingRebalance:
		s.updateMember(j, m)
		s.rebalanceOrComplete(g)
	case CompletingRebalance:
		if !m.offers(j.protocols) {
			s.updateMember(j, m)
			s.rebalanceOrComplete(g)
			return
		}
		// The answer to its join may have been lost, so repeat it.
		j.reply(s, g.joinResponse(m, g.leader == id))
	case Stable:
		// The leader may force a rebalance, because only the leader notices new partitions.
		if g.leader == id || !m.offers(j.protocols) {
			s.updateMember(j, m)
			s.rebalanceOrComplete(g)
			return
		}
		j.reply(s, g.joinResponse(m, false))
	default:
		j.reply(s, joinError(id, errcode.UnknownMemberID))
	}
}

// addMember adds a member, which then waits for its first generation.
func (s *Machine) addMember(j joinCall, id string) {
	g := j.g
	m := &member{
		id:                 id,
		instanceID:         j.req.InstanceID,
		client:             j.client,
		rebalanceTimeoutMs: j.rebalanceTimeoutMs,
		sessionTimeoutMs:   j.req.SessionTimeoutMillis,
		protocols:          j.protocols,
		fresh:              true,
		join:               &waiting{j.token, j.version},
	}
	s.giveSession(g, m)
	if g.state == PreparingRebalance && g.previous == Empty {
		g.newMemberAdded = true
	}
	g.removePending(s, id)
	if len(g.members) == 0 {
		g.protocolType = j.req.ProtocolType
	}
	g.add(m)
	// The member has no id yet, so it cannot send heartbeats, and the machine does not notice the end of its connection.
	// Its JoinGroup has a separate time limit.
	s.timers.arm(m.session, s.now.Add(s.cfg.NewMemberJoinTimeout))
	s.rebalanceOrComplete(g)
}

// updateMember handles the join of an existing member.
func (s *Machine) updateMember(j joinCall, m *member) {
	g := j.g
	g.countOffered(m, -1)
	m.protocols = j.protocols
	g.countOffered(m, +1)
	m.rebalanceTimeoutMs = j.rebalanceTimeoutMs
	m.sessionTimeoutMs = j.req.SessionTimeoutMillis
	// An older JoinGroup of the same member may still wait. Its client no longer does, but each request must get an
	// answer.
	s.completeJoin(g, m, joinError(m.id, errcode.RebalanceInProgress))
	g.setJoin(m, &waiting{j.token, j.version})
}

// replaceStatic handles a static member that joins without its member id, because it has restarted. It gets a new member
// id and keeps its assignment, and the group does not rebalance.
func (s *Machine) replaceStatic(j joinCall, m *member, newID string) {
	g := j.g
	old := *m
	oldLeader := g.leader
	// A waiting request with this instance id comes from a duplicate, which is fenced.
	s.completeJoin(g, m, joinError(m.id, errcode.FencedInstanceID))
	s.completeSync(m, syncError(errcode.FencedInstanceID))
	s.renameMember(g, m, newID)
	m.fresh = false
	s.touch(m)
	s.updateMember(j, m)

	switch g.state {
	case Stable:
		if selected := g.selectProtocol(); g.protocol == nil || selected != *g.protocol {
			s.rebalanceOrComplete(g)
			return
		}
		s.write(g.record())
		s.onReject(func(s *Machine) {
			g.countOffered(m, -1)
			m.protocols, m.rebalanceTimeoutMs, m.sessionTimeoutMs, m.fresh = old.protocols, old.rebalanceTimeoutMs, old.sessionTimeoutMs, old.fresh
			g.countOffered(m, +1)
			s.renameMember(g, m, old.id)
			s.touch(m)
		})
		r := g.joinResponse(m, false)
		if isLeader := g.leader == newID; j.version >= 9 {
			r = g.joinResponse(m, isLeader)
			r.SkipAssignment = isLeader
		} else {
			// The answer has the old member id as the leader's, so that this member does not assign partitions. The other
			// members would not send SyncGroup.
			r.LeaderID = oldLeader
		}
		s.completeJoin(g, m, r)
	case CompletingRebalance:
		// The leader may currently assign partitions to the old member id.
		s.prepareRebalance(g)
	default:
		s.completeJoinPhase(g)
	}
}

func (s *Machine) renameMember(g *group, m *member, id string) {
	delete(g.byID, m.id)
	// The new id is not part of this generation, so no SyncGroup is expected.
	delete(g.pendingSync, m.id)
	if g.leader == m.id {
		g.leader = id
	}
	m.id = id
	g.byID[id] = m
}

// joinResponse returns the answer to a JoinGroup for the current generation. withMembers adds the list of members, for
// the leader.
func (g *group) joinResponse(m *member, withMembers bool) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.Generation = g.generation
	if g.protocolType != "" {
		r.ProtocolType = kmsg.StringPtr(g.protocolType)
	}
	r.Protocol = g.protocol
	r.LeaderID = g.leader
	r.MemberID = m.id
	if !withMembers {
		return r
	}
	r.Members = make([]kmsg.JoinGroupResponseMember, 0, len(g.members))
	for _, o := range g.members {
		rm := kmsg.NewJoinGroupResponseMember()
		rm.MemberID = o.id
		rm.InstanceID = o.instanceID
		rm.ProtocolMetadata, _ = o.metadata(*g.protocol)
		r.Members = append(r.Members, rm)
	}
	return r
}

func joinError(memberID string, code int16) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.MemberID, r.ErrorCode, r.Protocol = memberID, code, kmsg.StringPtr("")
	return r
}

// completeJoin answers a member's waiting JoinGroup, if there is one.
func (s *Machine) completeJoin(g *group, m *member, r *kmsg.JoinGroupResponse) {
	if w := m.join; w != nil {
		g.setJoin(m, nil)
		s.reply(w.token, w.version, r)
	}
}
