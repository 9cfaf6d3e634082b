package testcluster

import (
	"os"
	"sync"
	"testing"

	"millrace/broker"
	"millrace/engine"
	"millrace/engine/disk"
	"millrace/internal/testkit/must"
)

// FixSpace lets the brokers of this process see the same disk on every machine. File systems that a test mounts show their real space.
// Only a test that calls broker.Start itself needs it.
func FixSpace(t testing.TB) {
	t.Helper()
	must.OK(t, fixSpace())
}

var fixSpace = sync.OnceValue(func() error { return disk.PretendSpace(os.TempDir(), 80<<30, 100<<30) })

// withCache gives a broker a cache of half its ring, unless it has one. The cache does not depend on the machine's memory or load.
func withCache(o broker.Options) broker.Options {
	if o.Cache.Spare == nil && o.Config != nil {
		o.Cache = engine.CacheOptions{Bytes: o.Config.RingBytes() / 2, Spare: func() int64 { return 1 << 30 }, Idle: func() bool { return true }}
	}
	return o
}
