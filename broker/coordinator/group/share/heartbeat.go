package share

import (
	"fmt"
	"slices"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topicset"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Special values of the member epoch in requests.
const (
	joins  int32 = 0
	leaves int32 = -1
)

func refuse(code int16, format string, args ...any) *consumer.Refusal {
	return &consumer.Refusal{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Check returns an error for a heartbeat that is invalid for every group.
func Check(req *kmsg.ShareGroupHeartbeatRequest) *consumer.Refusal {
	long := func(s string) bool { return len(s) > record.StringBytesMax }
	switch {
	case req.MemberID == "":
		return refuse(errcode.InvalidRequest, "MemberId can't be empty.")
	case req.GroupID == "":
		return refuse(errcode.InvalidRequest, "GroupId can't be empty.")
	case req.RackID != nil && *req.RackID == "":
		return refuse(errcode.InvalidRequest, "RackId can't be empty.")
	case long(req.GroupID) || long(req.MemberID) || req.RackID != nil && long(*req.RackID):
		return refuse(errcode.InvalidRequest, "An id is longer than %d bytes.", record.StringBytesMax)
	case slices.ContainsFunc(req.SubscribedTopicNames, long):
		return refuse(errcode.InvalidRequest, "A topic name is longer than %d bytes.", record.StringBytesMax)
	case req.MemberEpoch == joins && len(req.SubscribedTopicNames) == 0:
		return refuse(errcode.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	case len(req.SubscribedTopicNames) > topicset.NamesMax:
		return consumer.TooManyNames()
	case req.MemberEpoch < leaves:
		return refuse(errcode.InvalidRequest, "MemberEpoch is invalid.")
	}
	return nil
}

// Heartbeat handles a heartbeat that has passed Check: a join, a regular heartbeat, or a leave.
func (g *Group) Heartbeat(s *Step, c consumer.Client, req *kmsg.ShareGroupHeartbeatRequest) (*kmsg.ShareGroupHeartbeatResponse, *consumer.Refusal) {
	m := g.members[req.MemberID]
	switch {
	case m == nil && req.MemberEpoch != joins:
		return nil, refuse(errcode.UnknownMemberID, "Member %.60s is not a member of group %.60s.", req.MemberID, g.id)
	case m == nil && len(g.members) >= s.Settings.MaxSize:
		return nil, refuse(errcode.GroupMaxSizeReached, "The share group has reached its maximum capacity of %d members.", s.Settings.MaxSize)
	case req.MemberEpoch == leaves:
		g.remove(s, []string{m.id})
		return response(req.MemberID, leaves), nil
	case !g.names.Fits(req.SubscribedTopicNames):
		return nil, consumer.TooManyNames()
	case m != nil && !g.accepts(m, req.MemberEpoch):
		return nil, refuse(errcode.FencedMemberEpoch, "The share group member has the member epoch %d, and the group coordinator knows %d. The member must rejoin.", req.MemberEpoch, m.told)
	}
	g.subscribe(s, m, c, req)
	m = g.members[req.MemberID]
	was := m.liveness
	s.OnUndo(func() { m.liveness = was })
	m.session = s.Now.Add(s.Settings.SessionTimeout)
	g.wakeAt(m.session)
	epoch := g.Epoch()
	resp := response(m.id, epoch)
	resp.HeartbeatIntervalMillis = int32(s.Settings.HeartbeatInterval.Milliseconds())
	if req.MemberEpoch != epoch || req.SubscribedTopicNames != nil {
		resp.Assignment = g.assignmentOf(s, m)
	}
	if m.told != epoch {
		m.before, m.told = m.told, epoch
	}
	return resp, nil
}

func response(id string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	r := kmsg.NewPtrShareGroupHeartbeatResponse()
	r.MemberID, r.MemberEpoch = &id, epoch
	return r
}

// accepts reports whether the epoch of a heartbeat is valid. The last answer may have been lost, so the previous epoch is
// valid too. After a load the group does not know the last answers, and accepts any epoch up to its own.
func (g *Group) accepts(m *member, epoch int32) bool {
	return epoch == joins || epoch == m.told || epoch == m.before || m.told == 0 && epoch <= g.Epoch()
}

// subscribe writes a member's data if it has changed. If that or a change of topics affects the assignment it begins a
// new epoch.
func (g *Group) subscribe(s *Step, m *member, c consumer.Client, req *kmsg.ShareGroupHeartbeatRequest) {
	sub := record.ShareMember{ClientID: c.ID, ClientHost: c.Host}
	if m != nil {
		sub.RackID, sub.Topics = m.sub.RackID, m.sub.Topics
	}
	if req.RackID != nil {
		sub.RackID = *req.RackID
	}
	if req.SubscribedTopicNames != nil {
		sub.Topics = slices.Clone(req.SubscribedTopicNames)
		slices.Sort(sub.Topics)
		sub.Topics = slices.Compact(sub.Topics)
	}
	moved := m == nil || !slices.Equal(m.sub.Topics, sub.Topics)
	changed := moved || m.sub.RackID != sub.RackID || m.sub.ClientID != sub.ClientID || m.sub.ClientHost != sub.ClientHost
	at := len(s.Records)
	if changed {
		g.write(s, record.KindShareMember, req.MemberID, &sub)
	}
	if hash := g.hash(s.Topics); moved || g.epoch == nil || g.epoch.Hash != hash {
		g.write(s, record.KindShareEpoch, "", &record.ShareEpoch{Epoch: g.Epoch() + 1, Hash: hash})
		if changed { // the group's record must come first, so that a crash in between cannot leave a member without a group
			s.PutFirst(at)
		}
	}
}
