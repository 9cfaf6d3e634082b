package overview_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/monitor/health"
	"millrace/broker/monitor/lag"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// nameAt returns a name that a node coordinates.
func nameAt(t *testing.T, node int32, prefix string, find func(names ...string) kadm.FindCoordinatorResponses) (name string) {
	t.Helper()
	n := 0
	eventually.True(t, "a name at the coordinator", func() bool {
		n++
		name = fmt.Sprint(prefix, n)
		found := find(name)[name]
		return found.Err == nil && found.NodeID == node
	})
	return name
}

// Node 1 leads the partition, node 2 coordinates the group, and node 3 the transaction.
func TestGroupBehindALastingTransactionIsShownOnEveryNode(t *testing.T) {
	var ahead atomic.Int64
	f := testcluster.StartThree(t, func(o *broker.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	ctx, c := testcluster.Context(t), f.Client(1)
	admin := kadm.NewClient(c)
	f.Create(1, testcluster.TopicOn("orders", 1, 2, 3))
	group := nameAt(t, 2, "g", func(names ...string) kadm.FindCoordinatorResponses { return admin.FindGroupCoordinators(ctx, names...) })
	id := nameAt(t, 3, "job", func(names ...string) kadm.FindCoordinatorResponses { return admin.FindTxnCoordinators(ctx, names...) })
	testcluster.ProduceN(t, c, "orders", 0, 5)
	job := f.Client(1, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	must.OK(t, job.BeginTransaction())
	must.OK(t, job.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	testcluster.ProduceN(t, c, "orders", 5, 20)
	testcluster.CommitOffset(t, c, group, "orders", 0, 3)
	testcluster.CommitOffset(t, c, "uncommitted-reader", "orders", 0, 6)
	warnings := func(node int32) []string {
		s := must.Get(f.Broker(node).Operator().Status(ctx))
		return slices.DeleteFunc(health.Warnings(&s, time.Now()), func(line string) bool { return !strings.Contains(line, "transaction") })
	}
	held := func() (series []string) {
		for node := range f.Nodes {
			for name, v := range testcluster.PartitionMetrics(t, f.Broker(node)) {
				if strings.Contains(name, "group_held_records") || strings.Contains(name, "stable_offset_lag") && v != 0 {
					series = append(series, fmt.Sprint(name, " ", v))
				}
			}
		}
		return slices.Sorted(slices.Values(series))
	}
	const ofPartition = `millrace_partition_last_stable_offset_lag{topic="orders",partition="0"} 21`

	f.Broker(1).Overview().LookAtTransactions()
	if g := must.Get(f.Broker(3).Overview().Group(ctx, group)); g.Held != 0 || len(warnings(3)) > 0 || !slices.Equal(held(), []string{ofPartition}) {
		t.Errorf("a brief transaction: %+v, %q, %q", g.Holds, warnings(3), held())
	}

	ahead.Add(int64(lag.Brief))
	producer, _, err := job.ProducerID(ctx)
	must.OK(t, err)
	for node := range f.Nodes {
		g := must.Get(f.Broker(node).Overview().Group(ctx, group))
		if len(g.Holds) != 1 || g.Held != 21 || g.Lag.Records != 23 || g.Holds[0].Transaction.ID != id || g.Holds[0].Offset != 5 || g.Holds[0].Transaction.Open < lag.Brief {
			t.Errorf("node %d: %+v", node, g)
		}
		if lines := warnings(node); len(lines) != 1 || !strings.HasPrefix(lines[0], fmt.Sprintf("1 group(s) (%q) have unread records behind the transaction of %q", group, id)) {
			t.Errorf("node %d: %q", node, lines)
		}
	}
	ofGroup := fmt.Sprintf(`millrace_group_held_records{group=%q,topic="orders",transactional_id=%q,producer_id="%d"} 21`, group, id, producer)
	if got := held(); !slices.Equal(got, []string{ofGroup, ofPartition}) {
		t.Errorf("the metrics are %q", got)
	}

	must.OK(t, job.EndTransaction(ctx, kgo.TryAbort))
	eventually.True(t, "no held records", func() bool { return len(held()) == 0 && len(warnings(1)) == 0 })
}
