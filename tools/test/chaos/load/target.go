package load

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/history"
)

// Target is the cluster and the topics that clients use.
type Target struct {
	Seeds      []string
	Topics     []string
	Partitions int32 // of each topic
	Recorder   *history.Recorder
	// Standalone is set for a single broker. It must keep records with acks=1 as well, and no record may fail.
	Standalone bool

	keepEpoch []int // numbers of the producers that must not raise their epoch
}

// The client numbers in the history. Producers start at 0.
const (
	FirstReader        = 1000
	FirstMember        = 2000
	FirstForeignMember = 2500
	FirstCommitter     = 3000
	FirstWatcher       = 4000
	FirstListReader    = 5000
	ChurnerNumber      = 6000
	AuditorNumber      = 7000
	FirstAppender      = 800 // in the range of producers
	LastReader         = 9000
	ProberNumber       = 900 // in the range of producers
	BursterNumber      = 950 // in the range of producers
)

// Everywhere calls do for every partition.
func (t *Target) Everywhere(do func(history.Where)) {
	for _, topic := range t.Topics {
		for p := range t.Partitions {
			do(history.Where{Topic: topic, Partition: p})
		}
	}
}

// beginnings returns the offset 0 for every partition.
func (t *Target) beginnings() map[string]map[int32]kgo.Offset {
	from := map[string]map[int32]kgo.Offset{}
	t.Everywhere(func(w history.Where) {
		if from[w.Topic] == nil {
			from[w.Topic] = map[int32]kgo.Offset{}
		}
		from[w.Topic][w.Partition] = kgo.NewOffset().At(0)
	})
	return from
}

// client returns a client that is quick to try another broker.
func (t *Target) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(t.Seeds...), kgo.DisableClientMetrics(), kgo.MetadataMinAge(50 * time.Millisecond), kgo.MetadataMaxAge(2 * time.Second),
		// A broker that is killed right after it has accepted a connection looks like one that requires TLS.
		kgo.AlwaysRetryEOF(),
		// Each of five requests in flight dials a silent node twice, and a Metadata request waits behind them all. The client can
		// choose that node for two Metadata requests in a row, so 26 such timeouts must fit into the pause that a silent node may cause.
		kgo.DialTimeout(500 * time.Millisecond), kgo.RequestTimeoutOverhead(3 * time.Second),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(20*time.Millisecond<<min(tries, 6), 500*time.Millisecond) }),
	}, opts...)...)
}

// rest waits for d, or until ctx ends.
func rest(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
