package e2e

import (
	"fmt"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/engine"
	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// patientFetch waits for records behind the ten of apisTopic.
func patientFetch(maxWaitMillis int32) *kmsg.FetchRequest {
	req := testcluster.FetchRequest(11, testcluster.CallerTopic, 0)
	req.MaxWaitMillis, req.Topics[0].Partitions[0].FetchOffset = maxWaitMillis, 10
	return req
}

// silentDevice opens the broker's log on a device that does not answer while silent is set: nothing is acknowledged.
func silentDevice(silent *atomic.Bool) func(*broker.Options) {
	return func(o *broker.Options) {
		o.Hooks.Engine = func(e *engine.Options) {
			e.NewQueue = func(mode disk.Mode, depth int) (disk.Queue, string, error) {
				q, warning, err := disk.NewQueue(mode, depth)
				return testcluster.SilentQueue{Queue: q, Silent: silent}, warning, err
			}
		}
	}
}

// The Java consumer asks for the end of a partition behind its Fetch. An answer that is older than the Fetch's takes its high watermark
// back, and a Kafka Streams task that joins two partitions waits for good.
func TestWaitingFetchEndsForTheRequestBehindIt(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	answers := a.Pipeline(patientFetch(600_000), testcluster.LatestOffsets(0), patientFetch(1), testcluster.LatestOffsets(0))
	for i := 0; i < len(answers); i += 2 {
		fetched := answers[i].(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if end := testcluster.FirstOffset(answers[i+1]); fetched.ErrorCode != 0 || fetched.HighWatermark != 10 || end != 10 {
			t.Errorf("fetched: %+v; end: %d", fetched, end)
		}
	}
}

// A client that keeps two Fetches under way would otherwise get empty answers as fast as it can ask.
func TestFetchWaitsItsTurnBehindAFetch(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	before := a.Broker.Requests[kmsg.Fetch].Load()
	first, second := patientFetch(600_000), patientFetch(600_000)
	a.Send(first, second)
	eventually.True(t, "the first Fetch is under way", func() bool { return a.Broker.Requests[kmsg.Fetch].Load() > before })
	testcluster.ProduceN(t, testcluster.Client(t, a.Broker), testcluster.CallerTopic, 10, 1)
	for i, r := range a.Answers(first, second) {
		if p := r.(*kmsg.FetchResponse).Topics[0].Partitions[0]; len(p.RecordBatches) == 0 {
			t.Errorf("Fetch %d has ended without records: %+v", i+1, p)
		}
	}
}

// The appends of one connection are in order already: none waits for an acknowledgement. What is behind them sees their records.
func TestRequestBehindProducesSeesTheirRecords(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	a := testcluster.NewCaller(t, silentDevice(&silent))
	const n = 100
	var reqs []kmsg.Request
	for i := range n {
		req := a.Valid(0, 9).(*kmsg.ProduceRequest)
		req.Acks = int16(1 - 2*(i%2)) // 1 and all
		reqs = append(reqs, req)
	}
	reqs = append(reqs, testcluster.LatestOffsets(0))
	silent.Store(true)
	a.Send(reqs...)
	log := a.Broker.Partitions.Get(testcluster.CallerTopic, 0).Log()
	eventually.True(t, "all batches are appended, though none is acknowledged", func() bool { return log.AppendedEnd() == 10+n })
	silent.Store(false)
	for i, r := range a.Answers(reqs...) {
		switch r := r.(type) {
		case *kmsg.ProduceResponse:
			if p := r.Topics[0].Partitions[0]; p.BaseOffset != int64(10+i) {
				t.Errorf("batch %d: %+v", i, p)
			}
		default:
			if end := testcluster.FirstOffset(r); end != 10+n {
				t.Errorf("the end behind %d batches is %d", n, end)
			}
		}
	}
}

func TestLastOfTwoAlterationsStays(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	alter := func(millis int) kmsg.Request {
		req, rr := kmsg.NewPtrIncrementalAlterConfigsRequest(), kmsg.NewIncrementalAlterConfigsRequestResource()
		rr.ResourceType, rr.ResourceName = kmsg.ConfigResourceTypeTopic, testcluster.CallerTopic
		rc := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		rc.Name, rc.Value = "retention.ms", kmsg.StringPtr(fmt.Sprint(millis))
		rr.Configs = append(rr.Configs, rc)
		req.Resources = append(req.Resources, rr)
		return req
	}
	for round := range 20 {
		var reqs []kmsg.Request
		for i := range 7 {
			reqs = append(reqs, alter(1_000_000+10*round+i))
		}
		a.Pipeline(reqs...)
		if got, want := a.Broker.Meta.Image().TopicConfig(testcluster.CallerTopic)["retention.ms"], fmt.Sprint(1_000_000+10*round+6); got != want {
			t.Fatalf("retention.ms is %s, and %s was set last", got, want)
		}
	}
}

func TestTopicIsDeletedBeforeItIsCreatedAgain(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	deletion, creation := kmsg.NewPtrDeleteTopicsRequest(), testcluster.CreateRequest(testcluster.NewTopic(testcluster.CallerTopic, 1, 1))
	deletion.Version, deletion.TimeoutMillis, deletion.TopicNames = 5, 10_000, []string{testcluster.CallerTopic}
	creation.Version = 6
	for range 10 {
		answers := a.Pipeline(deletion, creation)
		deleted, created := answers[0].(*kmsg.DeleteTopicsResponse).Topics[0], answers[1].(*kmsg.CreateTopicsResponse).Topics[0]
		if deleted.ErrorCode != 0 || created.ErrorCode != 0 {
			t.Fatalf("deleted: %+v; created: %+v", deleted, created)
		}
	}
	if a.Broker.Meta.Image().Topic(testcluster.CallerTopic) == nil {
		t.Error("the topic is gone")
	}
}

// A consumer that is closed during a rebalance leaves its group behind a JoinGroup that waits for the other members.
func TestMemberLeavesWhileItJoins(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	group, _, _ := a.Member() // which does not hear of the rebalance
	other := testcluster.CallerOf(t, a.Broker)
	joining := kmsg.NewPtrJoinGroupRequest()
	joining.Version, joining.Group, joining.ProtocolType, joining.InstanceID = 5, group, "consumer", kmsg.StringPtr("static")
	joining.SessionTimeoutMillis, joining.RebalanceTimeoutMillis = 60_000, 600_000
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name, p.Metadata = "range", []byte{0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff}
	joining.Protocols = append(joining.Protocols, p)
	leaving := kmsg.NewPtrLeaveGroupRequest()
	leaving.Version, leaving.Group = 3, group
	m := kmsg.NewLeaveGroupRequestMember()
	m.InstanceID = kmsg.StringPtr("static")
	leaving.Members = append(leaving.Members, m)
	answers := other.Pipeline(joining, leaving, testcluster.LatestOffsets(0))
	if r := answers[0].(*kmsg.JoinGroupResponse); r.ErrorCode != kerr.UnknownMemberID.Code {
		t.Errorf("joined: %+v", r)
	}
	if r := answers[1].(*kmsg.LeaveGroupResponse); r.ErrorCode != 0 || r.Members[0].ErrorCode != 0 {
		t.Errorf("left: %+v", r)
	}
	if end := testcluster.FirstOffset(answers[2]); end != 10 {
		t.Errorf("the request behind both: %d", end)
	}
}
