package config

import "testing"

func TestLargeMachinesGetLargerSizes(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	type sizes struct {
		loops, shards      int
		ring, wal, network int64 // over all shards
		apart              bool
	}
	least := int64(100*mib + 100*mib/8)
	for _, c := range []struct {
		cores    int
		memory   int64
		settings map[string]string
		want     sizes
	}{
		{2, 24 * gib, nil, sizes{1, 1, 256 * mib, gib, least, false}},
		{6, 24 * gib, nil, sizes{3, 1, 256 * mib, gib, 192 * mib, false}},
		{8, 2 * gib, nil, sizes{6, 2, 128 * mib, 2 * gib, least, true}},
		{16, 64 * gib, nil, sizes{12, 4, 4 * gib, 4 * gib, 768 * mib, true}},
		{64, 256 * gib, nil, sizes{48, 16, 16 * gib, 16 * gib, 3 * gib, true}},
		{192, 1024 * gib, nil, sizes{64, 16, 16 * gib, 16 * gib, 4 * gib, true}},
		{2, 24 * gib, map[string]string{"num.network.threads": "16", "millrace.shards": "8"}, sizes{16, 8, 256 * mib, 2 * gib, 768 * mib, true}},
		{64, 256 * gib, map[string]string{
			"num.network.threads": "3", "millrace.shards": "2", "millrace.tail.ring.bytes": "67108864", "millrace.wal.bytes": "268435456",
			"millrace.network.memory.bytes": "209715200",
		}, sizes{3, 2, 64 * mib, 256 * mib, 200 * mib, true}},
	} {
		m := Machine{Cores: c.cores, MemoryBytes: c.memory, DiskBytes: 1 << 42}
		s := mustNew(t, c.settings).Sizes(m)
		got := sizes{s.NetworkThreads, s.Shards, s.RingBytes * int64(s.Shards), s.WALBytes * int64(s.Shards), s.NetworkMemoryBytes, s.DriversApart}
		if got != c.want || s.Check(m) != nil {
			t.Errorf("%d cores, %d GiB, %v: %+v, want %+v (%v)", c.cores, c.memory/gib, c.settings, got, c.want, s.Check(m))
		}
	}
}
