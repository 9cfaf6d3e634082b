package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/streams"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsWorld is a world with topics, in which streams groups can be.
type streamsWorld struct {
	*consumerWorld
	settings *streams.Settings
	barren   bool // missing topics are not created
}

func newStreamsWorld(t fataler) *streamsWorld {
	w := &streamsWorld{consumerWorld: newConsumerWorld(t), settings: &streams.Settings{
		SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, MaxSize: 100, InlineWork: streams.InlineWork,
	}}
	w.cfg.Streams = func(string) *streams.Settings { return w.settings }
	w.failover(0)
	return w
}

// application counts words: subtopology 0 reads t and writes words, 1 counts them.
func application(epoch int32) *kmsg.StreamsGroupHeartbeatRequestTopology {
	info := func(name string) []kmsg.TopicInfo {
		t := kmsg.NewTopicInfo()
		t.Topic = name
		return []kmsg.TopicInfo{t}
	}
	read, count := kmsg.NewStreamsGroupHeartbeatRequestTopologySubtopology(), kmsg.NewStreamsGroupHeartbeatRequestTopologySubtopology()
	read.SubtopologyID, read.SourceTopics, read.RepartitionSinkTopics = "0", []string{"t"}, []string{"words"}
	count.SubtopologyID, count.RepartitionSourceTopics, count.StateChangelogTopics = "1", info("words"), info("counts")
	t := kmsg.NewStreamsGroupHeartbeatRequestTopology()
	t.Epoch, t.Subtopologies = epoch, []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{read, count}
	return &t
}

// runner is a thread of a Kafka Streams application, as its client behaves.
type runner struct {
	w           *streamsWorld
	id, process string
	topology    *kmsg.StreamsGroupHeartbeatRequestTopology
	endpoint    uint16
	instance    *string

	epoch  int32
	runs   record.TaskSet
	told   *record.TaskSet // what the coordinator heard last; nil: it may know nothing
	places int32
	last   *StreamsHeartbeat
}

func (w *streamsWorld) runner(id, process string) *runner {
	return &runner{w: w, id: id, process: process, topology: application(0), places: -1}
}

func (r *runner) request() *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch, req.EndpointInformationEpoch = "app", r.id, r.epoch, r.places
	req.InstanceID = r.instance
	switch {
	case r.epoch < 0:
		return req
	case r.epoch == 0:
		req.RebalanceTimeoutMillis, req.ProcessID, req.Topology = 60_000, &r.process, r.topology
		req.TaskOffsets, req.TaskEndOffsets = []kmsg.TaskOffset{}, []kmsg.TaskOffset{} // as from Kafka Streams 4.4 on
		req.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{}
		if r.endpoint != 0 {
			e := kmsg.NewStreamsGroupHeartbeatRequestUserEndpoint()
			e.Host, e.Port = "host", r.endpoint
			req.UserEndpoint = &e
		}
	case r.told != nil && r.told.Equal(&r.runs):
		return req
	}
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = idsOf(r.runs.Active), idsOf(r.runs.Standby), []kmsg.TaskIDs{}
	return req
}

func idsOf(tasks record.Tasks) []kmsg.TaskIDs {
	ids := []kmsg.TaskIDs{}
	for _, t := range tasks {
		x := kmsg.NewTaskIDs()
		x.SubtopologyID, x.Partitions = t.Subtopology, []int32{t.Partition}
		ids = append(ids, x)
	}
	return ids
}

func tasksIn(ids []kmsg.TaskIDs) record.Tasks {
	var tasks []record.Task
	for _, x := range ids {
		for _, p := range x.Partitions {
			tasks = append(tasks, record.Task{Subtopology: x.SubtopologyID, Partition: p})
		}
	}
	return record.SortTasks(tasks)
}

func (w *streamsWorld) send(req *kmsg.StreamsGroupHeartbeatRequest) *StreamsHeartbeat {
	w.t.Helper()
	token := w.newToken()
	w.take(w.s.StreamsGroupHeartbeat(w.now, token, Client{ID: "client", Host: "/10.0.0.1"}, 0, req))
	r := response[*StreamsHeartbeat](w.world, token)
	if !w.lazy {
		w.work()
	}
	if !w.barren {
		for _, t := range r.Missing {
			w.setTopic(t.Name, t.Partitions)
		}
	}
	return r
}

// beat sends a heartbeat, and hears the answer. The runner gives up at once what it shall not run any more, and begins with the rest.
func (r *runner) beat() int16 {
	r.w.t.Helper()
	req := r.request()
	resp := r.w.send(req)
	if r.last = resp; resp.ErrorCode != errcode.None {
		r.told = nil
		if resp.ErrorCode == errFencedMemberEpoch || resp.ErrorCode == errcode.UnknownMemberID {
			r.restart()
		}
		return resp.ErrorCode
	}
	if r.epoch < 0 {
		return errcode.None
	}
	if req.ActiveTasks != nil {
		r.told = &record.TaskSet{Active: r.runs.Active, Standby: r.runs.Standby}
	}
	r.epoch, r.places = resp.MemberEpoch, resp.EndpointInformationEpoch
	if resp.ActiveTasks != nil {
		r.runs = record.TaskSet{Active: tasksIn(resp.ActiveTasks), Standby: tasksIn(resp.StandbyTasks)}
	}
	return errcode.None
}

// restart forgets what the runner had.
func (r *runner) restart() { r.epoch, r.runs, r.told, r.places = 0, record.TaskSet{}, nil, -1 }

func (r *runner) leave() int16 {
	r.w.t.Helper()
	r.epoch = -1
	code := r.beat()
	r.restart()
	return code
}

func (r *runner) wantBeat(code int16) {
	r.w.t.Helper()
	if have := r.beat(); have != code {
		r.w.t.Fatalf("heartbeat of %s: error %d, want %d (%s)", r.id, have, code, r.message())
	}
}

func (r *runner) message() string {
	if r.last.ErrorMessage == nil {
		return ""
	}
	return *r.last.ErrorMessage
}

// status lists the codes of what keeps the application from working.
func (r *runner) status() (codes []int8) {
	for _, s := range r.last.Status {
		codes = append(codes, s.StatusCode)
	}
	return codes
}

// has writes what a runner runs, like "0_1 1_0 (1_1)", copies in brackets.
func (r *runner) has() string {
	var all []string
	for _, t := range r.runs.Active {
		all = append(all, fmt.Sprintf("%s_%d", t.Subtopology, t.Partition))
	}
	for _, t := range r.runs.Standby {
		all = append(all, fmt.Sprintf("(%s_%d)", t.Subtopology, t.Partition))
	}
	return strings.Join(all, " ")
}

// settle lets all runners beat until nothing changes any more.
func (w *streamsWorld) settle(runners ...*runner) {
	w.t.Helper()
	for range 20 {
		before := len(w.log)
		for _, r := range runners {
			r.wantBeat(errcode.None)
		}
		w.sleep(time.Second)
		if len(w.log) == before && w.describeStreams().State == "Stable" {
			return
		}
	}
	w.t.Fatalf("the group does not settle: %+v", w.describeStreams())
}

func (w *streamsWorld) describeStreams() kmsg.StreamsGroupDescribeResponseGroup {
	w.t.Helper()
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = []string{"app"}
	token := w.newToken()
	w.take(w.s.StreamsGroupDescribe(w.now, token, Client{}, 0, req))
	return described[*kmsg.StreamsGroupDescribeResponse](w.world, token).Groups[0]
}

// allTasks lists the active tasks of some runners, in order.
func allTasks(runners ...*runner) string {
	var all []string
	for _, r := range runners {
		for _, t := range r.runs.Active {
			all = append(all, fmt.Sprintf("%s_%d", t.Subtopology, t.Partition))
		}
	}
	return strings.Join(slices.Sorted(slices.Values(all)), " ")
}

// drop deletes a topic.
func (w *streamsWorld) drop(name string) {
	w.topics.version++
	w.topics.sizes = maps.Clone(w.topics.sizes)
	delete(w.topics.sizes, name)
}
