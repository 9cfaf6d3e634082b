package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// testTopics is a view of topics whose ids are their names.
type testTopics struct {
	version uint64
	sizes   map[string]int32
}

func idOf(name string) (id record.TopicID) {
	copy(id[:], name)
	return id
}

func (t testTopics) Version() uint64 { return t.version }

func (t testTopics) Topic(name string) (record.TopicID, int32, bool) {
	n, ok := t.sizes[name]
	return idOf(name), n, ok
}

func (t testTopics) Name(id record.TopicID) (string, bool) {
	name := strings.TrimRight(string(id[:]), "\x00")
	_, ok := t.sizes[name]
	return name, ok
}

func (t testTopics) Each(f func(string) bool) {
	for name := range t.sizes {
		if !f(name) {
			return
		}
	}
}

// consumerWorld is a world with topics, in which groups of KIP-848 can be.
type consumerWorld struct {
	*world
	topics   *testTopics
	settings *consumer.Settings
	lazy     bool // jobs wait until work is called
}

func newConsumerWorld(t fataler) *consumerWorld {
	topics := &testTopics{1, map[string]int32{"t": 4, "u": 3}}
	ids := 0
	newID := func() string { ids++; return fmt.Sprint(ids) }
	settings := &consumer.Settings{
		SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, MatchInterval: 30 * time.Second, MaxSize: 100, InlineWork: 1000, TargetsAtOnce: 1000, Assignors: []string{"uniform", "range"},
		Mixed: true, Downgrade: true, ClassicMaxSize: 100, NewMemberID: newID,
	}
	cfg := DefaultConfig()
	cfg.NewMemberUUID = newID
	cfg.TopicID = func(name string) record.TopicID { id, _, _ := topics.Topic(name); return id }
	cfg.Topics = func() consumer.Topics { return *topics }
	cfg.Consumers = func(string) *consumer.Settings { return settings }
	cfg.Upgrade = true
	return &consumerWorld{world: newWorldWith(t, cfg), topics: topics, settings: settings}
}

func (w *consumerWorld) setTopic(name string, partitions int32) {
	w.topics.version++
	w.topics.sizes = maps.Clone(w.topics.sizes)
	w.topics.sizes[name] = partitions
}

// work runs the jobs that wait.
func (w *consumerWorld) work() {
	w.t.Helper()
	for len(w.jobs) > 0 {
		w.workOnce()
	}
}

// workOnce runs the oldest job. Another one may follow, as large assignments are installed in several steps.
func (w *consumerWorld) workOnce() {
	w.t.Helper()
	job := w.jobs[0]
	w.jobs = w.jobs[1:]
	job.Run()
	w.take(w.s.Done(w.now, job))
}

// failover makes another broker the coordinator. Of the newest records it has all but some.
func (w *consumerWorld) failover(lost int) {
	w.t.Helper()
	w.world.log = w.log[:len(w.log)-lost]
	token, replies := w.token, w.replies
	w.world = w.reloaded() // jobs end with their coordinator
	w.token, w.replies = token, replies
	w.work()
}

// reader is a consumer of the new protocol, as clients behave.
type reader struct {
	w        *consumerWorld
	group    string
	id       string
	instance string
	topics   []string
	regex    string
	assignor string

	epoch int32
	owns  map[string][]int32 // what it reads
	shall map[string][]int32 // what it was told to
	full  bool               // the next heartbeat tells everything
	last  *kmsg.ConsumerGroupHeartbeatResponse

	send func(*kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse
	ids  map[string]record.TopicID // of another coordinator's topics; nil: see idOf
}

func (r *reader) idOf(topic string) record.TopicID {
	if r.ids == nil {
		return idOf(topic)
	}
	return r.ids[topic]
}

func (r *reader) nameOf(id record.TopicID) string {
	for name, known := range r.ids {
		if known == id {
			return name
		}
	}
	return strings.TrimRight(string(id[:]), "\x00")
}

func (w *consumerWorld) reader(group, id string, topics ...string) *reader {
	return &reader{w: w, group: group, id: id, topics: topics, owns: map[string][]int32{}, send: w.send}
}

func (r *reader) request() *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch = 1, r.group, r.id, r.epoch
	if r.instance != "" {
		req.InstanceID = &r.instance
	}
	if r.epoch < 0 {
		return req
	}
	if r.epoch == 0 || r.full {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 60_000, append([]string{}, r.topics...)
		req.SubscribedTopicRegex = &r.regex
		if r.assignor != "" {
			req.ServerAssignor = &r.assignor
		}
	}
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if r.epoch != 0 {
		for _, name := range slices.Sorted(maps.Keys(r.owns)) {
			t := kmsg.NewConsumerGroupHeartbeatRequestTopic()
			t.TopicID, t.Partitions = r.idOf(name), r.owns[name]
			req.Topics = append(req.Topics, t)
		}
	}
	return req
}

func (w *consumerWorld) send(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	w.t.Helper()
	token := w.newToken()
	w.take(w.s.ConsumerGroupHeartbeat(w.now, token, Client{ID: "client", Host: "/10.0.0.1"}, nil, req.Version, req))
	if !w.lazy {
		w.work()
	}
	return response[*kmsg.ConsumerGroupHeartbeatResponse](w.world, token)
}

// beat sends a heartbeat, and hears the answer. The reader gives up at once what it shall not have any more, and reads the rest.
func (r *reader) beat() int16 {
	r.w.t.Helper()
	r.hear(r.send(r.request()))
	return r.last.ErrorCode
}

func (r *reader) hear(resp *kmsg.ConsumerGroupHeartbeatResponse) {
	r.last, r.full = resp, false
	switch resp.ErrorCode {
	case errcode.None:
	case errFencedMemberEpoch, errcode.UnknownMemberID:
		r.restart()
		return
	default:
		r.full = true
		return
	}
	if r.epoch < 0 {
		return
	}
	r.epoch = resp.MemberEpoch
	if resp.Assignment != nil {
		r.shall = map[string][]int32{}
		for _, t := range resp.Assignment.Topics {
			r.shall[r.nameOf(t.TopicID)] = slices.Clone(t.Partitions)
		}
		r.owns = r.shall
	}
}

// restart forgets what the reader had.
func (r *reader) restart() { r.epoch, r.owns, r.shall, r.full = 0, map[string][]int32{}, nil, false }

// leave ends the membership: -1 for good, -2 for now.
func (r *reader) leave(epoch int32) int16 {
	r.w.t.Helper()
	r.epoch = epoch
	code := r.beat()
	r.restart()
	return code
}

func (r *reader) wantBeat(code int16) {
	r.w.t.Helper()
	if have := r.beat(); have != code {
		message := ""
		if r.last.ErrorMessage != nil {
			message = *r.last.ErrorMessage
		}
		r.w.t.Fatalf("heartbeat of %s: error %d, want %d (%s)", r.id, have, code, message)
	}
}

// has writes what a reader owns, like "t[0 1] u[2]".
func (r *reader) has() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(r.owns)) {
		all = append(all, fmt.Sprint(name, r.owns[name]))
	}
	return strings.Join(all, " ")
}

// settle lets all readers beat until nothing changes any more.
func (w *consumerWorld) settle(readers ...*reader) {
	w.t.Helper()
	for range 20 {
		before := len(w.log)
		for _, r := range readers {
			r.wantBeat(errcode.None)
		}
		w.sleep(time.Second)
		w.work()
		if len(w.log) == before {
			return
		}
	}
	w.t.Fatalf("the group does not settle: %+v", w.describeConsumers(readers[0].group))
}

func (w *consumerWorld) describeConsumers(group string) kmsg.ConsumerGroupDescribeResponseGroup {
	w.t.Helper()
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{group}
	token := w.newToken()
	w.take(w.s.ConsumerGroupDescribe(w.now, token, Client{}, 1, req))
	return described[*kmsg.ConsumerGroupDescribeResponse](w.world, token).Groups[0]
}

// checkLog holds that the log, compacted, is the state of each group.
func (w *consumerWorld) checkLog() {
	w.t.Helper()
	want := map[string]string{}
	for _, r := range w.log {
		if _, err := record.DecodeKey(r.Key); err != nil {
			continue
		}
		if want[string(r.Key)] = string(r.Value); r.Value == nil {
			delete(want, string(r.Key))
		}
	}
	have := map[string]string{}
	for _, g := range w.s.consumers {
		for k, v := range g.Records() {
			have[string(k.Append(nil))] = string(v.Append(nil))
		}
	}
	for _, g := range w.s.streams {
		for k, v := range g.Records() {
			have[string(k.Append(nil))] = string(v.Append(nil))
		}
	}
	if !maps.Equal(have, want) {
		w.t.Fatalf("the log is not the state:\nhas  %q\nwant %q", want, have)
	}
}
