package tier

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"time"

	"millrace/broker/config"
	"millrace/broker/replica"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/engine"
	"millrace/raft"
)

// RunnerOptions are the parts of a broker that a Runner uses.
type RunnerOptions struct {
	NodeID  int32
	Store   *store.Watched // nil if the broker has none
	Meta    *raft.Node
	Config  *config.Broker
	Logger  *slog.Logger
	Now     func() time.Time
	DataDir string
	Home    *engine.Engine // of DataDir
	Timing  Timing         // the zero value means DefaultTiming
	// OnRetention is Options.OnRetention.
	OnRetention func(engine.Deletion)
}

// store returns the store, as a nil interface if there is none.
func (o *RunnerOptions) store() store.Store {
	if o.Store == nil {
		return nil
	}
	return o.Store
}

func (o *RunnerOptions) timing() Timing { return cmp.Or(o.Timing, DefaultTiming) }

// retention is Options.Retention.
func (o *RunnerOptions) retention(configs map[string]string) map[string]string {
	c, policy := config.EngineConfig(o.Config.Topic(configs)), ""
	if c.Delete {
		policy = "delete"
	}
	return map[string]string{
		"cleanup.policy": policy, "retention.ms": strconv.FormatInt(c.RetentionMillis, 10), "retention.bytes": strconv.FormatInt(c.RetentionBytes, 10),
	}
}

func (r *Runner) managerOptions(partitions *replica.Set) Options {
	o := &r.o
	return Options{
		NodeID: o.NodeID, Store: o.store(), Partitions: partitions, Logger: o.Logger, Timing: o.timing(), OnRetention: o.OnRetention,
		TrustsClock: o.Home.TrustsClock, Retention: o.retention, OnDamage: r.found, Forget: func(p object.Partition) { r.reads.reader.Forget(p) },
		Settings: func() Settings {
			t := o.Config.Tier()
			return Settings{UploadEvery: t.UploadAfter, TaskInterval: t.TaskInterval, BytesPerSecond: t.CopyBytesPerSecond}
		},
	}
}

func (r *Runner) operator() *Operator {
	o := &r.o
	s := o.store()
	if s != nil {
		s = store.Retrying(s)
	}
	return &Operator{Store: s, Metadata: o.Meta, Timing: o.timing(), Now: o.Now, Random: rand.Uint64, Retention: o.retention, Parallel: 32}
}
