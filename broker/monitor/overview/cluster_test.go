package overview_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker/monitor/lag"
	"millrace/broker/monitor/overview"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/raft/calls"
	"millrace/raft/transport"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOverviewShowsTheWholeClusterOnAnyNode(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a cluster")
	}
	f := testcluster.StartThree(t)
	c := f.Client(1, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	const partitions, groups, records = 6, 8, 10
	f.Create(1, testcluster.NewTopic("orders", partitions, 1))
	for p := range int32(partitions) {
		testcluster.ProduceAged(t, c, "orders", p, records)
	}
	for g := range groups { // five partitions have no committed offset
		testcluster.CommitOffset(t, c, fmt.Sprint("g", g), "orders", 0, int64(g))
	}
	f.Agree(1, 2, 3)
	ctx := testcluster.Context(t)
	f.Broker(2).Damaged.Store(3)
	if s := must.Get(f.Broker(1).Overview().Status(ctx)); len(s.Counters) != 3 || s.Nodes[1].DamagedPartitions != 3 || s.Nodes[0].DamagedPartitions != 0 {
		t.Errorf("%+v", s)
	}
	metrics := map[string]int64{}
	for id := range f.Nodes {
		o := f.Broker(id).Overview()
		topics := must.Get(o.Topics(ctx))
		if got := topics.List[len(topics.List)-1]; got.Name != "orders" || got.Partitions != partitions || got.Records != partitions*records || got.Bytes == 0 {
			t.Errorf("node %d: %+v", id, got)
		}
		var all *overview.Groups
		eventually.True(t, "all coordinators", func() bool { all = must.Get(o.Groups(ctx)); return len(all.Missing) == 0 })
		if len(all.List) != groups {
			t.Fatalf("node %d: %+v", id, all)
		}
		for g, got := range all.List {
			if got.Lag.Records != int64(partitions*records-g) || got.Lag.Partial || got.Lag.Age.Truncate(time.Hour) != records*time.Hour || got.State != "Empty" {
				t.Errorf("node %d: %+v", id, got)
			}
		}
		one := must.Get(o.Group(ctx, "g7"))
		if p := one.Partitions; len(p) != partitions || p[0].Records != 3 || p[0].Age.Truncate(time.Hour) != 3*time.Hour || p[1].Committed != lag.Unknown || p[1].Records != records {
			t.Errorf("node %d: %+v", id, one)
		}
		if _, err := o.Group(ctx, "none"); !errors.Is(err, overview.ErrNotFound) {
			t.Errorf("node %d: a group that does not exist: %v", id, err)
		}
		for name, v := range testcluster.PartitionMetrics(t, f.Broker(id)) {
			if strings.Contains(name, `{group="g7"`) {
				metrics[name[:strings.IndexByte(name, '{')]] += v
			}
		}
	}
	if metrics["millrace_group_lag"] != partitions*records-7 || metrics["millrace_group_lag_seconds"]/3600 != records {
		t.Errorf("the metrics of g7 add up to %v", metrics)
	}

	// Node 3 behaves as during its start, and node 2 fails.
	for _, call := range []calls.Entry{calls.Counters, calls.Offsets, calls.Timestamps, calls.Groups, calls.Group} {
		f.Broker(3).Meta.Port().Serve(call.Number, nil)
		f.Broker(2).Meta.Port().Serve(call.Number, func(context.Context, transport.Identity, []byte) ([]byte, error) { return nil, errors.New("broken") })
	}
	topic := must.Get(f.Broker(1).Overview().Topic(ctx, "orders"))
	if !slices.EqualFunc(topic.Missing, []string{"node 2 does not respond", "node 3 is starting"}, strings.HasPrefix) || topic.Unreported != 4 {
		t.Errorf("%q, %+v", topic.Missing, topic.TopicSummary)
	}
	for _, p := range topic.List {
		if want := map[int32]int64{1: records, 2: lag.Unknown, 3: lag.Unknown}[p.Leader]; p.End != want {
			t.Errorf("partition %d on node %d ends at %d", p.Index, p.Leader, p.End)
		}
	}
}

func TestOverviewHasMembersAndTheirAssignedTopics(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	testcluster.CreateTopic(t, c, "orders", 2)
	testcluster.ProduceAged(t, c, "orders", 1, 4)
	for kind, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer()}} {
		testcluster.ConsumeN(t, testcluster.Client(t, b, append(opts, kgo.ConsumerGroup(kind), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.ClientID("reader"))...), 1)
		g := must.Get(b.Overview().Group(testcluster.Context(t), kind))
		if g.Type != kind || g.Members != 1 || g.MemberList[0].ClientID != "reader" || len(g.MemberList[0].Assigned["orders"]) != 2 || g.Lag.Records != 4 {
			t.Errorf("%+v", g)
		}
	}
}
