package testcluster

import (
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/tier"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/eventually"
)

// WithTier returns the options of a broker whose store is a directory, and whose protocol runs in seconds.
func WithTier(t *testing.T, dir string, settings ...string) func(*broker.Options) {
	return func(o *broker.Options) {
		o.TierStore = store.Watch(store.Dir(dir))
		o.Hooks.TierTiming = tier.Timing{Mark: time.Second, Delete: time.Second, Sweep: time.Hour, Commit: 20 * time.Millisecond}
		o.Config = SmallConfig(t, append([]string{"millrace.tier.url", "file://" + dir, "millrace.tier.upload.ms", "1", "log.retention.check.interval.ms", "50"}, settings...)...)
	}
}

// AwaitTier waits until the status of tiered storage satisfies ok.
func AwaitTier(t *testing.T, b *Broker, what string, ok func(tier.Status) bool) (s tier.Status) {
	t.Helper()
	eventually.True(t, what, func() bool {
		var err error
		s, err = b.Tier().Status(Context(t), nil)
		return err == nil && ok(s)
	})
	return s
}

// ProduceTiered creates the tiered topic t, and waits until its records are only in the store.
func ProduceTiered(t *testing.T, b *Broker, records int) {
	t.Helper()
	c := Client(t, b)
	defer c.Close()
	CreateTopic(t, c, "t", 1, "remote.storage.enable", "true", "local.retention.bytes", "0")
	ProduceN(t, c, "t", 0, records)
	AwaitTier(t, b, "the records are only in the store", func(s tier.Status) bool {
		return len(s.Partitions) == 1 && s.Partitions[0].LocalStart == int64(records)
	})
}
