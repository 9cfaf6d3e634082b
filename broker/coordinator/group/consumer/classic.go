package consumer

import (
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ClassicProtocol is the protocol type of Kafka's consumers.
const ClassicProtocol = "consumer"

// Join handles JoinGroup of a member with the classic protocol. The member need not wait for others, because the
// coordinator computes the assignment. protocols are those of the request without repetitions.
func (g *Group) Join(s *Step, c Client, version int16, protocols []record.Protocol, req *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	preferred := g.assignor(s)
	if req.ProtocolType != ClassicProtocol || !s.Settings.Mixed || !g.supports(protocols) {
		return joinRefused(req.MemberID, errcode.InconsistentGroupProtocol)
	}
	if req.MemberID == "" && req.InstanceID == nil && version >= 4 && g.Len() < s.Settings.MaxSize {
		return joinRefused(c.ID+"-"+s.Settings.NewMemberID(), errcode.MemberIDRequired)
	}
	said, ok := readSubscription(protocols[0].Metadata, new(TopicLists))
	if !ok {
		return joinRefused(req.MemberID, errcode.InconsistentGroupProtocol)
	}
	if !g.names.Fits(said.topics) {
		return joinRefused(req.MemberID, errcode.InvalidRequest)
	}
	id, was, code := g.admitClassic(s, c, req)
	if code != errcode.None {
		return joinRefused(id, code)
	}
	sub := &record.Member{
		RackID: said.rack, ClientID: c.ID, ClientHost: c.Host, Topics: said.topics, RebalanceTimeout: req.RebalanceTimeoutMillis,
		Classic: &record.Classic{SessionTimeout: req.SessionTimeoutMillis, Protocols: protocols},
	}
	if req.InstanceID != nil {
		sub.InstanceID = *req.InstanceID
	}
	g.subscribe(s, id, was, sub, preferred)
	m := g.members[id]
	g.assign(s)
	g.reconcile(s, m, owned{true, said.owned(s.Topics)})
	m.session, m.join, m.sync = s.Now.Add(m.sessionTimeout(s.Settings)), time.Time{}, s.Now.Add(m.rebalanceTimeout())
	g.wakeAt(m.first())

	r := kmsg.NewPtrJoinGroupResponse()
	r.MemberID, r.Generation = m.id, m.current.Epoch
	r.ProtocolType, r.Protocol = kmsg.StringPtr(ClassicProtocol), &protocols[0].Name
	return r
}

func joinRefused(memberID string, code int16) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.MemberID, r.ErrorCode, r.Protocol = memberID, code, kmsg.StringPtr("")
	return r
}

// supports reports whether one of the protocols is supported by all classic members.
func (g *Group) supports(protocols []record.Protocol) bool {
	return slices.ContainsFunc(protocols, func(p record.Protocol) bool { return g.offered[p.Name] == g.classic })
}

// admitClassic is like admit, for a JoinGroup. The member id is empty for a new member, and for a static one that has
// restarted.
func (g *Group) admitClassic(s *Step, c Client, req *kmsg.JoinGroupRequest) (id string, was *record.Member, code int16) {
	id = req.MemberID
	var holder *member
	if req.InstanceID != nil {
		holder = g.statics[*req.InstanceID]
	}
	switch {
	case id == "" && req.InstanceID != nil:
		id = *req.InstanceID + "-" + s.Settings.NewMemberID()
	case id == "":
		id = c.ID + "-" + s.Settings.NewMemberID()
	case holder != nil && holder.id != id:
		return id, nil, errcode.FencedInstanceID
	}
	switch m := g.member(id); {
	case m != nil:
		return id, m.sub, errcode.None
	case holder != nil:
		was = holder.sub
		g.replace(s, holder, id)
		return id, was, errcode.None
	case g.Len() >= s.Settings.MaxSize:
		return "", nil, errcode.GroupMaxSizeReached
	}
	return id, nil, errcode.None
}

// named returns the member with the ids in a request of the classic protocol.
func (g *Group) named(id string, instanceID *string) (*member, int16) {
	m := g.member(id)
	if instanceID != nil {
		holder := g.statics[*instanceID]
		if holder != nil && holder != m {
			return nil, errcode.FencedInstanceID
		}
		m = holder
	}
	if m == nil {
		return nil, errcode.UnknownMemberID
	}
	return m, errcode.None
}

// classicMember is like named, for requests that only members with the classic protocol send.
func (g *Group) classicMember(id string, instanceID *string) (*member, int16) {
	m, code := g.named(id, instanceID)
	if code == errcode.None && m.sub.Classic == nil {
		return nil, errcode.UnknownMemberID
	}
	return m, code
}

// Sync handles SyncGroup: it returns the assignment of a classic member.
func (g *Group) Sync(s *Step, req *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	m, code := g.classicMember(req.MemberID, req.InstanceID)
	if code != errcode.None {
		r.ErrorCode = code
		return r
	}
	c := m.at()
	switch {
	case req.Generation != c.Epoch:
		r.ErrorCode = errcode.IllegalGeneration
	case req.ProtocolType != nil && *req.ProtocolType != ClassicProtocol, req.Protocol != nil && *req.Protocol != m.sub.Classic.Protocols[0].Name:
		r.ErrorCode = errcode.InconsistentGroupProtocol
	case c.Epoch < g.targetEpoch() && c.State != record.Revoking: // a revoking member must first get the reduced assignment
		g.askToJoin(s, m)
		r.ErrorCode = errcode.RebalanceInProgress
	}
	if r.ErrorCode != errcode.None {
		return r
	}
	m.session, m.sync = s.Now.Add(m.sessionTimeout(s.Settings)), time.Time{}
	g.wakeAt(m.session)
	r.ProtocolType, r.Protocol = kmsg.StringPtr(ClassicProtocol), &m.sub.Classic.Protocols[0].Name
	r.MemberAssignment = classicAssignment(s.Topics, c.Assigned, m.sub.Classic.Protocols[0].Metadata)
	return r
}

// Beat handles Heartbeat of a classic member. The answer makes the member join again if its assignment can change.
func (g *Group) Beat(s *Step, req *kmsg.HeartbeatRequest) int16 {
	m, code := g.classicMember(req.MemberID, req.InstanceID)
	if code != errcode.None {
		return code
	}
	c := m.at()
	if req.Generation != c.Epoch {
		return errcode.IllegalGeneration
	}
	m.session = s.Now.Add(m.sessionTimeout(s.Settings))
	g.wakeAt(m.session)
	if c.Epoch < g.targetEpoch() || c.State == record.Revoking || c.State == record.Waiting && g.released(s, m) {
		g.askToJoin(s, m)
		return errcode.RebalanceInProgress
	}
	return errcode.None
}

// askToJoin starts the time limit for a classic member to join again, its rebalance timeout.
func (g *Group) askToJoin(s *Step, m *member) {
	if m.join.IsZero() {
		m.join = s.Now.Add(m.rebalanceTimeout())
		g.wakeAt(m.join)
	}
}

// released reports whether a member can get all partitions of its target.
func (g *Group) released(s *Step, m *member) bool {
	if g.mixed {
		return false
	}
	held, _ := g.wanted(s, m).Split(func(topic record.TopicID, index int32) bool {
		owner := g.owners[partition{topic, index}]
		return owner != nil && owner != m
	})
	return len(held) == 0
}

// Leave removes members, and returns an error code for each. Classic members send this request themselves. Admin clients
// can remove any member, and send only the instance id of static ones.
func (g *Group) Leave(s *Step, list []kmsg.LeaveGroupRequestMember) []int16 {
	codes := make([]int16, len(list))
	var gone []*member
	named := map[*member]bool{}
	for i := range list {
		l := &list[i]
		id := l.MemberID
		if id == "" && l.InstanceID != nil && g.statics[*l.InstanceID] != nil {
			id = g.statics[*l.InstanceID].id
		}
		var m *member
		if m, codes[i] = g.named(id, l.InstanceID); codes[i] != errcode.None {
			continue
		}
		if named[m] {
			codes[i] = errcode.UnknownMemberID
			continue
		}
		gone, named[m] = append(gone, m), true
	}
	if len(gone) > 0 {
		g.remove(s, gone...)
	}
	return codes
}
