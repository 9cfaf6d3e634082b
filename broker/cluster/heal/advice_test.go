package heal_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/broker/monitor/health"
	"millrace/engine"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// awaitAdvice returns what the status says about a node's damage, once that contains a text.
func awaitAdvice(t *testing.T, b *testcluster.Broker, want string) (advice string) {
	t.Helper()
	eventually.NoError(t, "the advice", func() error {
		if report := b.Healer.Report(); report != nil {
			advice = health.DescribeDamage(report, 5)
		}
		if !strings.Contains(advice, want) {
			return fmt.Errorf("no %q in %q", want, advice)
		}
		return nil
	})
	return advice
}

func TestRepairIsAdvisedOnlyForThePartitionWithoutACopy(t *testing.T) {
	t.Parallel()
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.TopicOn("t", 1, 2))
	f.Create(1, testcluster.TopicOn("-solo", 1))
	fill(t, f.Broker(1))
	c := f.Client(1, kgo.ProducerBatchCompression(kgo.NoCompression()))
	must.OK(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "-solo", Value: make([]byte, 100_000)}).FirstErr())
	f.StopNode(2) // alone, so that it is fenced
	f.StopAll()
	flip(t, f.Nodes[1].Dir, 3, inValue)
	flipIn(t, firstSegment(f.Nodes[1].Dir, "-solo"), 0, inValue)
	f.Start(eager, 1, 3)

	must.OK(t, f.Broker(1).Healer.Check(t.Context(), "t"))
	if advice := awaitAdvice(t, f.Broker(1), "start node 2"); strings.Contains(advice, "log repair") {
		t.Errorf("although node 2 has the records: %s", advice)
	}
	must.OK(t, f.Broker(1).Healer.Check(t.Context(), "-solo"))
	advice := awaitAdvice(t, f.Broker(1), "log repair")
	if !strings.HasSuffix(advice, "--only-copy --data-dir "+f.Nodes[1].Dir+" -- -solo:0") || !strings.Contains(advice, "start node 2") {
		t.Error(advice)
	}
}

func TestFullDiskIsToldHowMuchToFree(t *testing.T) {
	t.Parallel()
	f, free := stoppedCluster(t, 1, 2), new(atomic.Int64)
	flip(t, f.Nodes[2].Dir, 3, inValue)
	free.Store(90 << 30)
	f.Start(func(o *broker.Options) {
		if eager(o); o.NodeID == 2 {
			o.Hooks.Engine = func(e *engine.Options) { e.FS = testcluster.LimitedDisk{FS: e.FS, Free: free} }
		}
	}, 1, 2, 3)
	awaitInSync(t, f)
	free.Store(0)
	eventually.True(t, "the disk is full", func() bool { return f.Broker(1).Meta.Image().Broker(2).Space != 0 })
	must.OK(t, f.Broker(2).Healer.Check(t.Context()))
	if advice := awaitAdvice(t, f.Broker(2), "MiB, so free "); strings.Contains(advice, "log repair") {
		t.Error(advice)
	}
}
