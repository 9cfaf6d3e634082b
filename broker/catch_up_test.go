package broker

import (
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"millrace/broker/errcode"
	"millrace/broker/topicname"
	"millrace/broker/view"
	"millrace/engine/batch"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// idempotentBatches are Produce requests with acks=all of a new producer, one record each, as a client sends them one behind the other.
func idempotentBatches(topic string, id raft.UUID, n int) []*kmsg.ProduceRequest {
	var out []*kmsg.ProduceRequest
	for i := range n {
		build := batch.NewBuilder(0, -1)
		build.SetProducer(77, 0, int32(i))
		build.Append(1, nil, []byte{byte(i)}, nil)
		req, rt, rp := kmsg.NewPtrProduceRequest(), kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
		req.Version, req.Acks, req.TimeoutMillis = 13, -1, 30_000
		if id.IsZero() {
			req.Version = 9
		}
		rt.Topic, rt.TopicID, rp.Records = topic, id, build.Build()
		rt.Partitions = append(rt.Partitions, rp)
		req.Topics = append(req.Topics, rt)
		out = append(out, req)
	}
	return out
}

// pipeline sends requests without waiting for answers.
func pipeline[R kmsg.Request](t *testing.T, b *Broker, reqs ...R) (answers func() []kmsg.Response) {
	t.Helper()
	c := dialRaw(t, b)
	for i, r := range reqs {
		if _, err := c.Write(framed(r, int32(i))); err != nil {
			t.Fatal(err)
		}
	}
	return func() (out []kmsg.Response) {
		t.Helper()
		for i, r := range reqs {
			corr, body, err := c.receive(clientPatience)
			if err != nil || corr != int32(i) {
				t.Fatalf("answer %d for request %d: %v", corr, i, err)
			}
			if r.IsFlexible() {
				body = body[1:]
			}
			resp := r.ResponseKind()
			if err := resp.ReadFrom(body); err != nil {
				t.Fatal(err)
			}
			out = append(out, resp)
		}
		return out
	}
}

func wantAppended(t *testing.T, answers []kmsg.Response) {
	t.Helper()
	for i, r := range answers {
		if p := r.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != int64(i) {
			t.Errorf("batch %d: %+v", i, p)
		}
	}
}

// The metadata names this broker as the leader, and its partitions do not follow yet. If the first batch of a producer were refused then, the
// second could be taken, and no later attempt with the first would be in order.
func TestRequestsWaitUntilThePartitionsFollowTheMetadata(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	release := startHoldingAfterDeletion(f, 3)
	f.create(1, on("gone", 3))
	late := f.b(3)
	defer release()
	if _, err := kadm.NewClient(f.client(1)).DeleteTopic(testContext(t), "gone"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the deletion, as far as the groups", func() bool { return late.applied.Index() >= f.b(1).applied.Index() })
	f.create(1, on("t", 3, 1, 2))
	eventually(t, "the new topic in the late node's metadata", func() bool { return late.meta.Image().Topic("t") != nil })
	if late.partitions.Get("t", 0) != nil {
		t.Fatal("it follows at once: nothing is tested")
	}

	produced := pipeline(t, late, idempotentBatches("t", raft.UUID{}, 3)...)
	offsets, rt, rp := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	offsets.Version, rt.Topic, rp.Timestamp, rp.CurrentLeaderEpoch = 7, "t", tsEarliest, -1
	rt.Partitions = append(rt.Partitions, rp)
	offsets.Topics = append(offsets.Topics, rt)
	listed := pipeline(t, late, offsets)
	fetched := pipeline(t, late, fetchOf(11, "t", 0))
	ends, et, ep := kmsg.NewPtrOffsetForLeaderEpochRequest(), kmsg.NewOffsetForLeaderEpochRequestTopic(), kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	ends.Version, ends.ReplicaID, et.Topic = 3, -1, "t"
	et.Partitions = append(et.Partitions, ep)
	ends.Topics = append(ends.Topics, et)
	ended := pipeline(t, late, ends)
	for _, key := range []int16{0, 1, 2, 23} {
		eventually(t, "the requests", func() bool { return late.requests[key].Load() > 0 })
	}
	release()
	wantAppended(t, produced())
	if p := listed()[0].(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.Offset != 0 {
		t.Errorf("ListOffsets: %+v", p)
	}
	if p := fetched()[0].(*kmsg.FetchResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
		t.Errorf("Fetch: %+v", p)
	}
	if p := ended()[0].(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
		t.Errorf("OffsetForLeaderEpoch: %+v", p)
	}
}

// gate stands between the other nodes and the cluster port of one. While it is locked nothing reaches that one.
type gate struct {
	sync.RWMutex
	l net.Listener
}

func newGate(t *testing.T, to string) *gate {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := &gate{l: l}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				_ = in.Close()
				continue
			}
			go func() { _, _ = io.Copy(in, out); _ = in.Close() }()
			go func() { _, _ = io.Copy(gated{g, out}, in); _ = out.Close() }()
		}
	}()
	return g
}

type gated struct {
	g *gate
	net.Conn
}

func (w gated) Write(b []byte) (int, error) {
	w.g.RLock()
	defer w.g.RUnlock()
	return w.Conn.Write(b)
}

// ReadFrom hides that of a TCP connection, which would pass the gate by.
func (w gated) ReadFrom(r io.Reader) (int64, error) { return io.Copy(struct{ io.Writer }{w}, r) }

// startBehindGates starts three nodes, each behind a gate.
func startBehindGates(t *testing.T) (*fleet, map[int32]*gate) {
	f := newFleet(t, 1, 2, 3)
	gates, ports := map[int32]*gate{}, map[int32]string{}
	for id, n := range f.nodes {
		ports[id] = n.raft
		gates[id] = newGate(t, n.raft)
		n.raft = gates[id].l.Addr().String()
	}
	f.start(func(o *Options) {
		o.Cluster.Bootstrap, o.Cluster.AdvertisedAddr, o.Cluster.RaftAddr = true, o.Cluster.RaftAddr, ports[o.NodeID]
	}, 1, 2, 3)
	return f, gates
}

// The broker that leads has not even heard of the topic, as its client has from another one.
func TestRequestsWaitForMetadataThatOthersHave(t *testing.T) {
	f, gates := startBehindGates(t)
	f.create(1, newTopicRequest(topicname.Offsets, 3, 3))
	controller := f.agree(1, 2, 3).Controller.NodeID
	others := slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == controller })
	late := f.b(others[0])
	gates[late.nodeID].Lock()
	release := sync.OnceFunc(gates[late.nodeID].Unlock)
	defer release()
	f.create(controller, on("t", late.nodeID, controller, others[1]))
	if late.meta.Image().Topic("t") != nil {
		t.Fatal("it has heard of the topic: nothing is tested")
	}
	produced := pipeline(t, late, idempotentBatches("", f.b(controller).meta.Image().Topic("t").ID, 3)...)
	eventually(t, "the first batch", func() bool { return late.requests[0].Load() > 0 })
	release()
	wantAppended(t, produced())
}

// Kafka's controller handles these requests, so clients send them to any broker right after they have created a topic.
func TestAdminRequestsFindATopicThatAnotherBrokerCreated(t *testing.T) {
	f, gates := startBehindGates(t)
	controller := f.agree(1, 2, 3).Controller.NodeID
	late := f.b(controller%3 + 1)
	gates[late.nodeID].Lock()
	release := sync.OnceFunc(gates[late.nodeID].Unlock)
	defer release()
	f.create(controller, on("elected", controller), on("moved", controller), on("grown", controller), on("altered", controller), on("deleted", controller))
	if late.meta.Image().Topic("elected") != nil {
		t.Fatal("it has heard of the topics: nothing is tested")
	}

	grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "grown", Count: 2}}}
	alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "altered",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: kmsg.StringPtr("60000")}},
	}}}
	remove := &kmsg.DeleteTopicsRequest{Version: 1, TimeoutMillis: 30_000, TopicNames: []string{"deleted"}}
	send := func(req kmsg.Request) (answers func() []kmsg.Response) {
		answers = pipeline(t, late, req)
		eventually(t, "the request", func() bool { return late.requests[req.Key()].Load() > 0 })
		return answers
	}
	elected, moved := send(elect(electPreferred, "elected")), send(reassign("moved", nil, true))
	grown, altered, deleted := send(grow), send(alter), send(remove)
	release()
	wantCode(t, "ElectLeaders", elected()[0].(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorCode, kerr.ElectionNotNeeded)
	wantCode(t, "AlterPartitionReassignments", moved()[0].(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode, kerr.NoReassignmentInProgress)
	wantCode(t, "CreatePartitions", grown()[0].(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode, nil)
	wantCode(t, "IncrementalAlterConfigs", altered()[0].(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode, nil)
	wantCode(t, "DeleteTopics", deleted()[0].(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, nil)
}

// The broker that leads a group's partition may hear of that later than the member that was sent there.
func TestMembersWaitForTheirCoordinator(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	release := startHoldingAfterDeletion(f, 3)
	f.create(1, on("gone", 3))
	late := f.b(3)
	defer release()
	if _, err := kadm.NewClient(f.client(1)).DeleteTopic(testContext(t), "gone"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the deletion, as far as the groups", func() bool { return late.applied.Index() >= f.b(1).applied.Index() })
	f.create(1, on(topicname.Offsets, 3))
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = 3, "g", 10_000, 10_000, "consumer"
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name = "range"
	join.Protocols = append(join.Protocols, p)
	joined := pipeline(t, late, join)
	eventually(t, "the member", func() bool { return late.requests[11].Load() > 0 })
	release()
	if r := joined()[0].(*kmsg.JoinGroupResponse); r.ErrorCode != 0 || r.Generation != 1 {
		t.Errorf("%+v", r)
	}
}

// The controller unfences a broker, and may make it a leader, before a heartbeat has brought the broker its lease.
func TestRequestsWaitForTheLeaseOfABrokerThatIsBack(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	controller := f.agree(1, 2, 3).Controller.NodeID
	b := f.b(controller%3 + 1)
	comeBackAndLead := func(topic string) {
		eventually(t, "the end of the lease", func() bool {
			_, _ = b.meta.Propose(testContext(t), raft.FenceBroker{ID: b.nodeID, BrokerEpoch: b.brokerEpoch, ControllerEpoch: b.meta.Image().Controller.Epoch})
			return !b.member.LeaseValid()
		})
		eventually(t, "the broker's return", func() bool { return !b.meta.Image().Broker(b.nodeID).Fenced })
		f.create(controller, on(topic, b.nodeID, controller))
	}

	comeBackAndLead("produced")
	batches := idempotentBatches("produced", raft.UUID{}, 3)
	for _, r := range batches {
		r.Acks = 1
	}
	wantAppended(t, pipeline(t, b, batches...)())

	for _, version := range []int16{4, 7} { // they have different errors for a leader without a lease
		offsets, rt, rp := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
		offsets.Version, rt.Topic, rp.Timestamp, rp.CurrentLeaderEpoch = version, fmt.Sprint("listed", version), tsLatest, -1
		rt.Partitions = append(rt.Partitions, rp)
		offsets.Topics = append(offsets.Topics, rt)
		comeBackAndLead(rt.Topic)
		if p := pipeline(t, b, offsets)()[0].(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.Offset != 0 {
			t.Errorf("ListOffsets %d: %+v", version, p)
		}
	}
}

func TestABrokerHasItsLeaseWhenItBeginsToServe(t *testing.T) {
	f := newFleet(t, 1)
	f.start(bootstrap, 1) // the only voter: no election can take the lease away again
	if !f.b(1).member.LeaseValid() {
		t.Error("no lease")
	}
}

// A broker that has just lost a partition asks no quorum about it: its clients hear at once where to go.
func TestClientsOfADeposedLeaderAreNotHeld(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, on("t", 1, 2, 3))
	b := f.b(1)
	img := f.agree(1, 2, 3)
	epoch := img.Partition("t", 0).LeaderEpoch
	eventually(t, "another leader", func() bool {
		img = b.meta.Image()
		if img.Partition("t", 0).Leader == 1 {
			_, _ = b.meta.Propose(testContext(t), raft.FenceBroker{ID: 1, BrokerEpoch: b.brokerEpoch, ControllerEpoch: img.Controller.Epoch})
		}
		return img.Partition("t", 0).Leader > 1 && b.applied.Index() >= img.Index && b.member.LeaseValid()
	})
	var lag view.CatchUp
	if b.view.Behind(&lag, "t", [16]byte{}, 0) != nil {
		t.Error("a client that has not heard of the new leader is held")
	}
	r := pipeline(t, b, idempotentBatches("t", img.Topic("t").ID, 1)...)()[0].(*kmsg.ProduceResponse)
	if p := r.Topics[0].Partitions[0]; p.ErrorCode != errcode.NotLeaderOrFollower || p.CurrentLeader.LeaderID < 2 || p.CurrentLeader.LeaderEpoch <= epoch {
		t.Errorf("%+v", p)
	}
}

// startHoldingAfterDeletion starts three nodes. After the deletion of a topic, node late applies no newer metadata until
// release is called.
func startHoldingAfterDeletion(f *fleet, late int32) (release func()) {
	released := make(chan struct{})
	f.start(func(o *Options) {
		bootstrap(o)
		o.followed = func(changes []raft.TopicChange) {
			if o.NodeID == late && slices.ContainsFunc(changes, func(c raft.TopicChange) bool { return c.New == nil }) {
				<-released
			}
		}
	}, 1, 2, 3)
	return sync.OnceFunc(func() { close(released) })
}
