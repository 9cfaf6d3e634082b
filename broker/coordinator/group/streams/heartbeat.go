package streams

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topology"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// restlessInterval is the heartbeat interval of members that have not reached their target. In large groups it is restlessMember for
// each member, so that thousands of members do not send too many requests.
const (
	restlessInterval = 500 * time.Millisecond
	restlessMember   = 500 * time.Microsecond
)

// Heartbeat handles a heartbeat that has passed Check: a join, a regular heartbeat, or a leave. missing has the internal topics that
// the caller must create. A refused heartbeat changes nothing.
func (g *Group) Heartbeat(s *Step, c consumer.Client, req *kmsg.StreamsGroupHeartbeatRequest) (resp *kmsg.StreamsGroupHeartbeatResponse, missing []topology.Topic, refused *consumer.Refusal) {
	m, has := g.member(req.MemberID), ownedBy(req)
	replaced, refused := g.predecessor(m, req)
	if refused == nil {
		refused = g.admit(s, m, replaced, req, has)
	}
	if refused != nil {
		return nil, nil, refused
	}
	g.remember(s)
	if req.ShutdownApplication && g.shutdown == "" {
		g.shutdown = req.MemberID
	}
	switch req.MemberEpoch {
	case leaves:
		g.remove(s, m)
		return response(req.MemberID, leaves), nil, nil
	case leavesForNow:
		g.suspend(s, m)
		return response(req.MemberID, leavesForNow), nil, nil
	}
	if g.joined == 0 && s.Settings.InitialDelay > 0 {
		g.delay = s.Now.Add(s.Settings.InitialDelay)
	}
	if replaced != nil {
		g.replace(s, replaced, c, req)
	} else {
		g.introduce(s, m, c, req)
	}
	m = g.members[req.MemberID]
	before := m.at()
	late := g.assign(s)
	g.reconcile(s, m, has)
	g.restartSession(s, m)

	resp = response(m.id, m.current.Epoch)
	resp.HeartbeatIntervalMillis = int32(g.interval(s, m).Milliseconds())
	resp.TaskOffsetIntervalMillis = int32(s.Settings.TaskOffsetInterval.Milliseconds())
	resp.AcceptableRecoveryLag = s.Settings.RecoveryLag
	if m.hears(req.MemberEpoch, before, has) {
		now := &m.current.Assigned
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = taskIDs(now.Active), taskIDs(now.Standby), taskIDs(now.Warmup)
	}
	if resp.EndpointInformationEpoch = g.places.epoch; req.EndpointInformationEpoch != g.places.epoch {
		resp.PartitionsByUserEndpoint = g.endpoints(s)
	}
	resp.Status = g.status(m, late)
	return resp, g.configured.Create, nil
}

// NewResponse returns an answer without changes. Status is empty and not null, because null makes clients keep their last status.
func NewResponse() *kmsg.StreamsGroupHeartbeatResponse {
	r := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	r.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
	return r
}

func response(id string, epoch int32) *kmsg.StreamsGroupHeartbeatResponse {
	r := NewResponse()
	r.MemberID, r.MemberEpoch = id, epoch
	return r
}

// toldMax is the maximum length of member.told, for members that confirm nothing.
const toldMax = 10

// hears reports whether the answer must contain the member's assignment. It must if the assignment is new. It must also if the member
// reports the tasks of an older one, because then an answer was lost. A member that sends an epoch has got the first answer with it.
func (m *member) hears(epoch int32, before *record.StreamsCurrent, has owned) bool {
	now := telling{m.current.Epoch, &m.current.Assigned}
	switch {
	case epoch == joins:
		m.told = []telling{now}
		return true
	case !before.Assigned.Equal(now.tasks):
		if n := len(m.told); n == 0 || n == toldMax {
			m.told = []telling{{before.Epoch, nil}}
		}
		m.told = append(m.told, now)
		return true
	}
	if i := slices.IndexFunc(m.told, func(t telling) bool { return t.epoch == epoch }); i > 0 {
		m.told = m.told[i:]
	}
	switch {
	case !has.known:
		return false
	case has.are(now.tasks):
		m.told = []telling{now}
		return false
	}
	return len(m.told) == 0 || slices.ContainsFunc(m.told[:len(m.told)-1], func(t telling) bool { return t.tasks == nil || has.are(t.tasks) })
}

// admit checks the member, epoch, tasks and topology of a heartbeat. replaced is the result of predecessor.
func (g *Group) admit(s *Step, m, replaced *member, req *kmsg.StreamsGroupHeartbeatRequest, has owned) *consumer.Refusal {
	switch {
	case m == nil && req.MemberEpoch != joins:
		return refuse(errcode.UnknownMemberID, "Member %.60s is not a member of group %.60s.", req.MemberID, g.id)
	case m == nil && replaced == nil && g.joined >= s.Settings.MaxSize:
		return refuse(errcode.GroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.", s.Settings.MaxSize)
	case req.MemberEpoch < joins:
		return nil
	case m != nil && !m.accepts(req.MemberEpoch, has):
		than := "greater"
		if req.MemberEpoch < m.at().Epoch {
			than = "smaller"
		}
		return refuse(errcode.FencedMemberEpoch, "The streams group member has a %s member epoch (%d) than the one known by the group coordinator (%d). The member must abandon all its partitions and rejoin.",
			than, req.MemberEpoch, m.at().Epoch)
	}
	if req.Topology == nil {
		return g.checkTasks(g.configure(s), m, has)
	}
	t := topologyOf(req.Topology)
	same := g.topology != nil && sameTopology(t, g.topology)
	var p *topology.Problem
	if same {
		p = g.configure(s).Problem
	} else {
		p = configureFor(s, t).Problem
	}
	if p != nil && p.Status == topology.Invalid {
		return refuse(errcode.StreamsInvalidTopology, "%s", p.Detail)
	}
	if g.joined > 0 && t.Epoch >= g.topology.Epoch && !same {
		return refuse(errcode.InvalidRequest, "Topology updates are not supported yet.")
	}
	return nil
}

// accepts reports whether the member epoch of a heartbeat is valid. Because answers may get lost, a member may join again at any time.
// It may also use its previous epoch if it claims only tasks that it has.
func (m *member) accepts(epoch int32, has owned) bool {
	c := m.at()
	switch {
	case epoch == joins || epoch == c.Epoch:
		return true
	case epoch != c.Previous || !has.known:
		return false
	}
	return has.within(&c.Assigned)
}

// introduce writes the topology and the member's data if they have changed. Changes begin a new epoch.
func (g *Group) introduce(s *Step, m *member, c consumer.Client, req *kmsg.StreamsGroupHeartbeatRequest) {
	at, changed := len(s.Records), false
	// An empty group accepts another topology. The topology is also missing if the log has ended before its record.
	if req.Topology != nil && (g.joined == 0 || g.topology == nil) {
		if t := topologyOf(req.Topology); g.topology == nil || !sameTopology(t, g.topology) {
			g.write(s, record.KindTopology, "", t)
			changed = true
		}
	}
	var was *record.StreamsMember
	if m != nil {
		was = m.sub
	}
	if sub := merge(was, c, req); was == nil || !sameMember(was, sub) {
		g.write(s, record.KindStreamsMember, req.MemberID, sub)
		changed = true
	}
	g.refresh(s, at, changed)
}

// merge returns a member's data after a request. Null fields, and a timeout of -1, mean no change.
func merge(was *record.StreamsMember, c consumer.Client, req *kmsg.StreamsGroupHeartbeatRequest) *record.StreamsMember {
	m := record.StreamsMember{RebalanceTimeout: -1, TopologyEpoch: -1}
	if was != nil {
		m = *was
	}
	m.ClientID, m.ClientHost = c.ID, c.Host
	if req.InstanceID != nil {
		m.InstanceID = *req.InstanceID
	}
	if req.RackID != nil {
		m.RackID = *req.RackID
	}
	if req.ProcessID != nil {
		m.ProcessID = *req.ProcessID
	}
	if req.RebalanceTimeoutMillis != -1 {
		m.RebalanceTimeout = req.RebalanceTimeoutMillis
	}
	if req.Topology != nil {
		m.TopologyEpoch = req.Topology.Epoch
	}
	if req.UserEndpoint != nil {
		m.Endpoint = &record.Endpoint{Host: req.UserEndpoint.Host, Port: req.UserEndpoint.Port}
	}
	if req.ClientTags != nil {
		m.Tags = nil
		for _, t := range req.ClientTags {
			m.Tags = append(m.Tags, topology.Setting{Name: t.Key, Value: t.Value})
		}
		slices.SortFunc(m.Tags, func(a, b topology.Setting) int { return cmp.Compare(a.Name, b.Name) })
	}
	return &m
}

func sameMember(a, b *record.StreamsMember) bool {
	x, y := *a, *b
	sameEndpoint := x.Endpoint == y.Endpoint || x.Endpoint != nil && y.Endpoint != nil && *x.Endpoint == *y.Endpoint
	return sameEndpoint && slices.Equal(x.Tags, y.Tags) && x.InstanceID == y.InstanceID && x.RackID == y.RackID && x.ClientID == y.ClientID &&
		x.ClientHost == y.ClientHost && x.RebalanceTimeout == y.RebalanceTimeout && x.TopologyEpoch == y.TopologyEpoch && x.ProcessID == y.ProcessID
}

// refresh begins a new epoch if changed is set, or if the topology's topics or the settings have changed. Its record must precede those
// from index at on. If a crash keeps only some of them, the loaded group then computes a new assignment.
func (g *Group) refresh(s *Step, at int, changed bool) {
	c := g.configure(s)
	next := record.StreamsEpoch{Epoch: g.Epoch() + 1, Hash: c.hash, Validated: -1, Settings: assignmentSettings(s.Settings)}
	if g.topology != nil && c.ready() {
		next.Validated = g.topology.Epoch
	}
	if e := g.epoch; changed || e == nil || e.Hash != next.Hash || e.Validated != next.Validated || !slices.Equal(e.Settings, next.Settings) {
		g.write(s, record.KindStreamsEpoch, "", &next)
		s.PutFirst(at)
	}
}

// remove removes members, with one new epoch for all.
func (g *Group) remove(s *Step, list ...*member) {
	at := len(s.Records)
	for _, m := range list {
		g.drop(s, m)
	}
	if g.joined == 0 {
		g.delay, g.shutdown = time.Time{}, ""
	}
	g.refresh(s, at, true)
	g.assign(s)
}

// drop removes the records of a member.
func (g *Group) drop(s *Step, m *member) {
	g.keepDeadlines(s, m)
	for _, r := range [...]struct {
		kind  record.Kind
		there bool
	}{{record.KindStreamsCurrent, m.current != nil}, {record.KindStreamsTarget, m.target != nil}, {record.KindStreamsMember, m.sub != nil}} {
		if r.there {
			g.write(s, r.kind, m.id, nil)
		}
	}
}

func (g *Group) restartSession(s *Step, m *member) {
	m.session = s.Now.Add(s.Settings.SessionTimeout)
	g.wakeAt(m.session)
}

// interval returns the heartbeat interval for a member. It is shorter while the assignment may change, but not if the topology has
// a problem that only an operator can solve: clients fail when source topics are missing for two intervals.
func (g *Group) interval(s *Step, m *member) time.Duration {
	interval := s.Settings.HeartbeatInterval
	soon := max(restlessInterval, time.Duration(g.joined)*restlessMember)
	switch p := g.configured.Problem; {
	case p != nil && p.Status != topology.MissingInternalTopics:
		return interval
	case s.Now.Before(g.delay):
		return min(interval, max(soon, g.delay.Sub(s.Now)))
	case p != nil || m.current.State != record.Stable || g.targetEpoch() < g.Epoch():
		return min(interval, soon)
	}
	return interval
}

// status returns the list of problems for an answer. late is the reason for a delayed assignment, "" if there is none.
func (g *Group) status(m *member, late string) []kmsg.StreamsGroupHeartbeatResponseStatus {
	list := []kmsg.StreamsGroupHeartbeatResponseStatus{}
	add := func(code int8, detail string) {
		x := kmsg.NewStreamsGroupHeartbeatResponseStatus()
		x.StatusCode, x.StatusDetail = code, detail
		list = append(list, x)
	}
	if m.sub.TopologyEpoch < g.topology.Epoch {
		add(staleTopology, fmt.Sprintf("The member's topology epoch %d is behind the group's topology epoch %d.", m.sub.TopologyEpoch, g.topology.Epoch))
	}
	if late != "" {
		add(assignmentDelayed, late)
	}
	switch p := g.configured.Problem; {
	case p == nil:
	case p.Status == topology.Invalid: // topics were created or have grown since the join; the protocol has no status for that
		add(topology.IncorrectlyPartitionedTopics, p.Detail)
	default:
		add(p.Status, p.Detail)
	}
	if g.shutdown != "" {
		add(shutdownApplication, fmt.Sprintf("Streams group member %.60s encountered a fatal error and requested a shutdown for the entire application.", g.shutdown))
	}
	return list
}

// taskIDs never returns nil, because null in an answer means that the tasks have not changed.
func taskIDs(t record.Tasks) []kmsg.TaskIDs {
	list := []kmsg.TaskIDs{}
	for i, x := range t {
		if i == 0 || x.Subtopology != t[i-1].Subtopology {
			ids := kmsg.NewTaskIDs()
			ids.SubtopologyID = x.Subtopology
			list = append(list, ids)
		}
		last := &list[len(list)-1]
		last.Partitions = append(last.Partitions, x.Partition)
	}
	return list
}
