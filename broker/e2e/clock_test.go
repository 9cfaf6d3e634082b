package e2e

import (
	"sync"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/coordinator/group"
	"millrace/engine/disk/simclock"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Producers that wait for a follower are answered when timeout.ms is over, not when somebody sets the clock.
func TestProducersWaitThroughAStepOfTheClock(t *testing.T) {
	var clock simclock.Clock
	f, gates := startBehindGates(t, func(o *broker.Options) { o.Now = clock.Now })
	leader := f.Agree(1, 2, 3).Controller.NodeID
	follower := leader%3 + 1
	cl := f.Client(1, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.ProduceRequestTimeout(eventually.Patience), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.DefaultProduceTopic("t"))
	f.Create(1, testcluster.TopicOn("t", leader, follower))
	if err := cl.ProduceSync(testcluster.Context(t), kgo.StringRecord("first")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	gates[follower].Lock()
	release := sync.OnceFunc(gates[follower].Unlock)
	defer release()
	answer := make(chan error, 1)
	cl.Produce(testcluster.Context(t), kgo.StringRecord("second"), func(_ *kgo.Record, err error) { answer <- err })
	eventually.True(t, "the leader has it", func() bool { return f.Broker(leader).Partitions.Get("t", 0).Log().AppendedEnd() == 2 })
	clock.Set(time.Hour)
	// The timeout of a later request shows that the leader has looked at the waiting ones since the step.
	impatient := testcluster.ProduceRequest("t", -1, testcluster.Batch(10))
	impatient.TimeoutMillis = 100
	code := testcluster.Dial(t, f.Broker(leader)).Produce(impatient).Topics[0].Partitions[0].ErrorCode
	testcluster.WantCode(t, "the request with a short timeout", code, kerr.RequestTimedOut)
	release()
	if err := <-answer; err != nil {
		t.Error(err)
	}
}

// Offsets do not expire by a clock that retention does not go by, also when the machine has come up with it.
func TestOffsetsGoByTheClockOfRetention(t *testing.T) {
	t.Parallel()
	var clock simclock.Clock
	dir := t.TempDir()
	var groups *group.Config
	start := func() (*testcluster.Broker, func()) {
		return testcluster.StartBroker(t, dir, func(o *broker.Options) { o.Now, o.Hooks.Groups = clock.Now, func(c *group.Config) { groups = c } })
	}
	b, stop := start()
	b.Dirs.Home().ApplyRetention()
	if !groups.TrustsClock() {
		t.Error("not at the first start")
	}
	stop()
	clock.Set(30 * 24 * time.Hour)
	_, stop = start()
	defer stop()
	if groups.TrustsClock() {
		t.Error("a month later at the second start")
	}
}
