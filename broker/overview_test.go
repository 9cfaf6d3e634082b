package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker/lag"
	"millrace/broker/overview"
	"millrace/raft"
	"millrace/raft/transport"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produceAged writes records to a partition in one batch. The last one is an hour old, the one before two hours, and so on.
func produceAged(t *testing.T, c *kgo.Client, topic string, partition int32, n int) {
	t.Helper()
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("x"), Timestamp: time.Now().Add(-time.Duration(n-i) * time.Hour)})
	}
	if err := c.ProduceSync(testContext(t), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// collected returns a function that fails the test on an error.
func collected[T any](result *T, err error) func(*testing.T) *T {
	return func(t *testing.T) *T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
}

func TestOverviewShowsTheWholeClusterOnAnyNode(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a cluster")
	}
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	c := f.client(1, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	const partitions, groups, records = 6, 8, 10
	f.create(1, newTopicRequest("orders", partitions, 1))
	for p := range int32(partitions) {
		produceAged(t, c, "orders", p, records)
	}
	for g := range groups { // five partitions have no committed offset
		commitOffset(t, c, fmt.Sprint("g", g), "orders", 0, int64(g))
	}
	f.agree(1, 2, 3)
	ctx := testContext(t)
	f.b(2).damaged.Store(3)
	if s := collected(f.b(1).Overview().Status(ctx))(t); len(s.Counters) != 3 || s.Nodes[1].DamagedPartitions != 3 || s.Nodes[0].DamagedPartitions != 0 {
		t.Errorf("%+v", s)
	}
	metrics := map[string]int64{}
	for id := range f.nodes {
		o := f.b(id).Overview()
		topics := collected(o.Topics(ctx))(t)
		if got := topics.List[len(topics.List)-1]; got.Name != "orders" || got.Partitions != partitions || got.Records != partitions*records || got.Bytes == 0 {
			t.Errorf("node %d: %+v", id, got)
		}
		var all *overview.Groups
		eventually(t, "all coordinators", func() bool { all = collected(o.Groups(ctx))(t); return len(all.Missing) == 0 })
		if len(all.List) != groups {
			t.Fatalf("node %d: %+v", id, all)
		}
		for g, got := range all.List {
			if got.Lag.Records != int64(partitions*records-g) || got.Lag.Partial || got.Lag.Age.Truncate(time.Hour) != records*time.Hour || got.State != "Empty" {
				t.Errorf("node %d: %+v", id, got)
			}
		}
		one := collected(o.Group(ctx, "g7"))(t)
		if p := one.Partitions; len(p) != partitions || p[0].Records != 3 || p[0].Age.Truncate(time.Hour) != 3*time.Hour || p[1].Committed != lag.Unknown || p[1].Records != records {
			t.Errorf("node %d: %+v", id, one)
		}
		if _, err := o.Group(ctx, "none"); !errors.Is(err, overview.ErrNotFound) {
			t.Errorf("node %d: a group that does not exist: %v", id, err)
		}
		for name, v := range partitionMetrics(t, f.b(id)) {
			if strings.Contains(name, `{group="g7"`) {
				metrics[name[:strings.IndexByte(name, '{')]] += v
			}
		}
	}
	if metrics["millrace_group_lag"] != partitions*records-7 || metrics["millrace_group_lag_seconds"]/3600 != records {
		t.Errorf("the metrics of g7 add up to %v", metrics)
	}

	// Node 3 behaves like an older version, and node 2 fails.
	for method := range uint16(5) {
		f.b(3).meta.Port().Serve(raft.FirstFreeMethod+40+method, nil)
		f.b(2).meta.Port().Serve(raft.FirstFreeMethod+40+method, func(context.Context, transport.Identity, []byte) ([]byte, error) { return nil, errors.New("broken") })
	}
	topic := collected(f.b(1).Overview().Topic(ctx, "orders"))(t)
	if !slices.EqualFunc(topic.Missing, []string{"node 2 does not respond", "node 3 runs an older version"}, strings.HasPrefix) || topic.Unreported != 4 {
		t.Errorf("%q, %+v", topic.Missing, topic.TopicSummary)
	}
	for _, p := range topic.List {
		if want := map[int32]int64{1: records, 2: lag.Unknown, 3: records}[p.Leader]; p.End != want {
			t.Errorf("partition %d on node %d ends at %d", p.Index, p.Leader, p.End)
		}
	}
}

func TestOverviewHasMembersAndTheirAssignedTopics(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	mustCreate(t, c, "orders", 2)
	produceAged(t, c, "orders", 1, 4)
	for kind, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer()}} {
		consumeN(t, client(t, b, append(opts, kgo.ConsumerGroup(kind), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.ClientID("reader"))...), 1)
		g := collected(b.Overview().Group(testContext(t), kind))(t)
		if g.Type != kind || g.Members != 1 || g.MemberList[0].ClientID != "reader" || len(g.MemberList[0].Assigned["orders"]) != 2 || g.Lag.Records != 4 {
			t.Errorf("%+v", g)
		}
	}
}
