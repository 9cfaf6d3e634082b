package consumer

import (
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topicset"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Client is the sender of a request: the client id in the request's header, and the address in Kafka's form, "/10.0.0.1".
type Client struct{ ID, Host string }

// Special values of the member epoch in requests.
const (
	joins        int32 = 0
	leaves       int32 = -1
	leavesForNow int32 = -2 // a static member leaves temporarily
)

// restlessInterval is the heartbeat interval of members that have not reached their target. In large groups it is
// restlessMember for each member, so that thousands of members do not send too many requests.
const (
	restlessInterval = 100 * time.Millisecond
	restlessMember   = 200 * time.Microsecond

	// All members of a group use alertInterval for alertFor after an assignment, or alertMember for each member if that is
	// longer. More changes often follow, as when consumers are restarted one after the other, and members learn of them sooner.
	// A member that is alone has nothing to learn.
	alertInterval = 500 * time.Millisecond
	alertMember   = 500 * time.Microsecond
	alertFor      = 30 * time.Second

	// A settled group sends at most one heartbeat in calmMember, however many members it has. Their interval stays below a quarter of
	// the session timeout.
	calmMember = time.Millisecond
)

// Check returns an error for a heartbeat that is invalid for every group.
func Check(req *kmsg.ConsumerGroupHeartbeatRequest, assignors []string) *Refusal {
	empty := func(s *string) bool { return s != nil && *s == "" }
	long := func(s string) bool { return len(s) > record.StringBytesMax }
	switch epoch := req.MemberEpoch; {
	case req.Group == "":
		return refuse(errcode.InvalidRequest, "GroupId can't be empty.")
	case long(req.Group) || long(req.MemberID) || req.InstanceID != nil && long(*req.InstanceID) || req.RackID != nil && long(*req.RackID):
		return refuse(errcode.InvalidRequest, "An id is longer than %d bytes.", record.StringBytesMax)
	case slices.ContainsFunc(req.SubscribedTopicNames, long):
		return refuse(errcode.InvalidRequest, "A topic name is longer than %d bytes.", record.StringBytesMax)
	case empty(req.InstanceID):
		return refuse(errcode.InvalidRequest, "InstanceId can't be empty.")
	case empty(req.RackID):
		return refuse(errcode.InvalidRequest, "RackId can't be empty.")
	case req.MemberID == "" && (req.Version >= 1 || epoch != joins):
		return refuse(errcode.InvalidRequest, "MemberId can't be empty.")
	case epoch < leavesForNow:
		return refuse(errcode.InvalidRequest, "MemberEpoch is invalid.")
	case epoch == leavesForNow && req.InstanceID == nil:
		return refuse(errcode.InvalidRequest, "InstanceId can't be null.")
	case epoch == joins && req.RebalanceTimeoutMillis == -1:
		return refuse(errcode.InvalidRequest, "RebalanceTimeoutMs must be provided in first request.")
	case epoch == joins && (req.Topics == nil || len(req.Topics) > 0):
		return refuse(errcode.InvalidRequest, "TopicPartitions must be empty when (re-)joining.")
	case epoch == joins && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return refuse(errcode.InvalidRequest, "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case len(req.SubscribedTopicNames) > topicset.NamesMax:
		return TooManyNames()
	case req.ServerAssignor != nil && !slices.Contains(assignors, *req.ServerAssignor):
		return refuse(errcode.UnsupportedAssignor, "ServerAssignor %.60s is not supported. Supported assignors: %v.", *req.ServerAssignor, assignors)
	}
	return nil
}

// Heartbeat handles a heartbeat that has passed Check and CheckRegex: a join, a regular heartbeat, or a leave.
func (g *Group) Heartbeat(s *Step, c Client, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, *Refusal) {
	if req.MemberEpoch < joins {
		return g.leave(s, req)
	}
	if !g.names.Fits(req.SubscribedTopicNames) {
		return nil, TooManyNames()
	}
	preferred := g.assignor(s)
	id, was, refused := g.admit(s, req)
	if refused != nil {
		return nil, refused
	}
	sub := merge(was, c, req)
	var before *record.Current
	if m := g.members[id]; m != nil {
		before = m.current
	}
	g.subscribe(s, id, was, sub, preferred)
	m := g.members[id]
	g.match(s, m.sub.Regex)
	g.assign(s)
	g.reconcile(s, m, ownedBy(req))
	m.session = s.Now.Add(s.Settings.SessionTimeout)
	g.wakeAt(m.session)

	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	resp.MemberID, resp.MemberEpoch = &m.id, m.current.Epoch
	resp.HeartbeatIntervalMillis = int32(g.interval(s, m).Milliseconds())
	if isFull(req) || m.current != before && !samePartitions(before, m.current) {
		resp.Assignment = assignmentOf(m.current.Assigned)
	}
	return resp, nil
}

// admit determines the member of a request. was is the subscription of that member, or of the static member that it
// replaces; nil for a new one.
func (g *Group) admit(s *Step, req *kmsg.ConsumerGroupHeartbeatRequest) (id string, was *record.Member, refused *Refusal) {
	if id = req.MemberID; id == "" {
		id = s.Settings.NewMemberID()
	}
	m := g.member(id)
	if req.InstanceID != nil {
		instance := *req.InstanceID
		holder := g.statics[instance]
		switch {
		case m != nil && m != holder:
			return "", nil, refuse(errcode.InvalidRequest, "Member %.60s cannot change its instance id.", id)
		case holder == nil || holder == m:
		case req.MemberEpoch != joins:
			return "", nil, refuse(errcode.FencedInstanceID, "Static member %.60s with instance id %.60s was fenced by member %.60s.", id, instance, holder.id)
		case !holder.away() && holder.sub.Classic == nil:
			return "", nil, refuse(errcode.UnreleasedInstanceID, "Static member %.60s with instance id %.60s cannot join the group because the instance id is owned by %.60s member.",
				id, instance, holder.id)
		default:
			was = holder.sub
			g.replace(s, holder, id)
			return id, was, nil
		}
	}
	switch {
	case m == nil && req.MemberEpoch != joins:
		return "", nil, refuse(errcode.UnknownMemberID, "Member %.60s is not a member of group %.60s.", id, g.id)
	case m == nil && g.Len() >= s.Settings.MaxSize:
		return "", nil, g.full(s)
	case m == nil:
		return id, nil, nil
	case !m.accepts(req):
		return "", nil, refuse(errcode.FencedMemberEpoch, "The consumer group member has the member epoch %d, and the group coordinator knows %d. The member must abandon all its partitions and rejoin.",
			req.MemberEpoch, m.at().Epoch)
	}
	return id, m.sub, nil
}

func (g *Group) full(s *Step) *Refusal {
	return refuse(errcode.GroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.", s.Settings.MaxSize)
}

// accepts reports whether the member epoch of a heartbeat is valid. Because answers may get lost, a member may join again
// at any time. It may also use its previous epoch if it claims only partitions that it owns.
func (m *member) accepts(req *kmsg.ConsumerGroupHeartbeatRequest) bool {
	c := m.at()
	switch {
	case req.MemberEpoch == joins:
		return true
	case m.away():
		return false
	case req.MemberEpoch == c.Epoch:
		return true
	case req.MemberEpoch != c.Previous || req.Topics == nil:
		return false
	}
	_, beyond := ownedBy(req).partitions.Split(c.Assigned.Has)
	return len(beyond) == 0
}

// replace replaces a static member by a new one, which gets its target and partitions. The caller must write the new
// member's subscription.
func (g *Group) replace(s *Step, old *member, id string) {
	target, c := old.target, *old.at()
	c.Epoch, c.Previous, c.State, c.Revoking = 0, 0, record.Stable, nil
	g.drop(s, old)
	if target != nil {
		g.write(s, record.KindTarget, id, target)
	}
	g.write(s, record.KindCurrent, id, &c)
}

// leave handles a member that leaves, temporarily or for good.
func (g *Group) leave(s *Step, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, *Refusal) {
	m := g.member(req.MemberID)
	if req.InstanceID != nil {
		holder := g.statics[*req.InstanceID]
		if holder != nil && holder != m {
			return nil, refuse(errcode.FencedInstanceID, "Static member %.60s with instance id %.60s was fenced by member %.60s.", req.MemberID, *req.InstanceID, holder.id)
		}
		m = holder
	}
	if m == nil {
		return nil, refuse(errcode.UnknownMemberID, "Member %.60s is not a member of group %.60s.", req.MemberID, g.id)
	}
	if req.MemberEpoch == leavesForNow {
		c := *m.at()
		c.Previous, c.Epoch, c.State, c.Revoking = c.Epoch, leavesForNow, record.Stable, nil
		g.write(s, record.KindCurrent, m.id, &c)
		m.revoke, m.session = time.Time{}, s.Now.Add(s.Settings.SessionTimeout)
	} else {
		g.remove(s, m)
	}
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	resp.MemberID, resp.MemberEpoch = &req.MemberID, req.MemberEpoch
	return resp, nil
}

// interval returns the heartbeat interval for a member. It is shorter while the assignment may change, and longer in very large groups.
func (g *Group) interval(s *Step, m *member) time.Duration {
	interval, members := s.Settings.HeartbeatInterval, time.Duration(g.Len())
	if m.current.State != record.Stable || g.targetEpoch() < g.Epoch() || g.matches[m.sub.Regex].first {
		return min(interval, max(restlessInterval, members*restlessMember))
	}
	if members > 1 && s.Now.Before(g.assignedAt.Add(alertFor)) {
		return min(interval, max(alertInterval, members*alertMember))
	}
	return max(interval, min(members*calmMember, s.Settings.SessionTimeout/4))
}

// isFull reports whether a request has all fields. The answer then has the assignment even if it has not changed.
func isFull(req *kmsg.ConsumerGroupHeartbeatRequest) bool {
	return req.MemberEpoch == joins ||
		req.RebalanceTimeoutMillis != -1 && (req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil) && req.Topics != nil
}

func samePartitions(a, b *record.Current) bool {
	return a != nil && slices.EqualFunc(a.Assigned, b.Assigned, func(p, q record.Partitions) bool {
		return p.Topic == q.Topic && slices.Equal(p.List, q.List)
	})
}

func assignmentOf(a record.Assignment) *kmsg.ConsumerGroupHeartbeatResponseAssignment {
	r := kmsg.NewConsumerGroupHeartbeatResponseAssignment()
	r.Topics = make([]kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic, 0, len(a))
	for _, p := range a {
		t := kmsg.NewConsumerGroupHeartbeatResponseAssignmentTopic()
		t.TopicID, t.Partitions = p.Topic, p.List
		r.Topics = append(r.Topics, t)
	}
	return &r
}
