package heal_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// compared runs a check through node 3, and sums up the comparisons of all nodes.
func compared(t *testing.T, f *testcluster.Cluster, r membership.VerifyRequest) (replicas int, differences, leftOut string) {
	t.Helper()
	v := must.Get(f.Broker(3).StartVerification(t.Context(), r))
	for _, n := range v.Nodes {
		eventually.True(t, "the check ends", func() bool {
			n = f.Broker(3).Verification(t.Context(), v.ID, []int32{n.Node}).Nodes[0]
			return n.Done
		})
		if n.Error != "" || n.Compared == nil {
			t.Fatalf("%+v", n)
		}
		replicas, leftOut = replicas+n.Compared.Replicas, leftOut+n.Compared.Reason
		for _, d := range n.Compared.Differences {
			differences += fmt.Sprintf("%s: %s\n", d.Topic, d.Text)
		}
	}
	return replicas, differences, leftOut
}

func TestCheckFindsReplicasThatDisagree(t *testing.T) {
	t.Parallel()
	f := testcluster.StartThree(t)
	f.Create(1,
		testcluster.Configured(testcluster.TopicOn("t", 1, 2), "cleanup.policy", "compact"), testcluster.TopicOn("trimmed", 1, 2),
		testcluster.Configured(testcluster.TopicOn("expiring", 1, 2), "retention.bytes", "100"),
		testcluster.Configured(testcluster.TopicOn("aging", 1, 2), "retention.ms", "600000"))
	fill(t, f.Broker(1))
	for _, topic := range []string{"trimmed", "expiring", "aging"} {
		testcluster.ProduceN(t, f.Client(1), topic, 0, 10)
	}
	if replicas, differences, leftOut := compared(t, f, membership.VerifyRequest{}); replicas != 4 || differences+leftOut != "" {
		t.Fatalf("%d comparisons of equal replicas: %s%s", replicas, differences, leftOut)
	}

	for _, topic := range []string{"trimmed", "expiring", "aging"} {
		must.OK(t, f.Broker(2).Partitions.Get(topic, 0).Log().SetLogStart(5))
	}
	all, l := must.Get(contentOf(f.Broker(2))), f.Broker(2).Partitions.Get("t", 0).Log()
	must.OK(t, l.Reset(0))
	must.OK(t, l.AppendAt(0, all[must.Get(batch.PeekSize(all)):], records))
	for _, r := range []membership.VerifyRequest{{}, {Node: new(int32(1))}} {
		_, differences, _ := compared(t, f, r)
		if strings.Count(differences, "\n") != 2 || !strings.Contains(differences, "topic trim trimmed:0 --before 5") ||
			!strings.Contains(differences, "t: node 1 has the values of 200 key(s) that node 2 lacks, the first at offset 0") {
			t.Errorf("the differences are:\n%s", differences)
		}
	}
}

// Each node compacts and deletes at its own times, while keys are replaced, deleted, and written in transactions.
func TestCheckFindsNoDifferenceUnderLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("checks a loaded cluster for some seconds")
	}
	t.Parallel()
	f := testcluster.StartThree(t, small(t, "log.cleaner.backoff.ms", "20", "log.retention.check.interval.ms", "50"))
	compacts := []string{"max.compaction.lag.ms", "50", "delete.retention.ms", "100", "min.cleanable.dirty.ratio", "0.01"}
	topics := map[string][]string{
		"t":       append([]string{"cleanup.policy", "compact"}, compacts...),
		"both":    append([]string{"cleanup.policy", "compact,delete", "retention.ms", "1500"}, compacts...),
		"deleted": {"retention.ms", "300", "segment.ms", "100"},
	}
	for name, settings := range topics {
		f.Create(1, testcluster.Configured(testcluster.TopicOn(name, 1, 2, 3), settings...))
	}
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for _, transacts := range []bool{false, true} {
		var options []kgo.Opt
		if transacts {
			options = append(options, kgo.TransactionalID("x"))
		}
		c := f.Client(1, options...)
		load.Go(func() {
			for round := 0; ctx.Err() == nil; round++ {
				if transacts && c.BeginTransaction() != nil {
					return
				}
				for i := round * 20; i < round*20+20; i++ {
					for name := range topics {
						c.Produce(ctx, &kgo.Record{Topic: name, Key: fmt.Append(nil, i*i%1999), Value: [][]byte{nil, {1}, {2}}[i%3]}, nil)
					}
				}
				if c.Flush(ctx) == nil && transacts {
					_ = c.EndTransaction(ctx, round%2 == 0) // the next one fails to begin
				}
			}
		})
	}
	eventually.True(t, "the replicas", func() bool { return f.Broker(2).Partitions.Get("t", 0) != nil })
	l, clean := f.Broker(2).Partitions.Get("t", 0).Log(), int64(0)
	for range 5 {
		eventually.True(t, "a further compaction", func() bool { return l.CompactedBelow() > clean })
		clean = l.CompactedBelow()
		began := time.Now()
		replicas, differences, leftOut := compared(t, f, membership.VerifyRequest{})
		if t.Logf("%v, below %d: %s", time.Since(began), clean, leftOut); replicas < 6 || differences != "" {
			t.Fatalf("%d comparisons: %s", replicas, differences)
		}
	}
}
