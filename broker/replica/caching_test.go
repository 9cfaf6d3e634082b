package replica

import (
	"testing"

	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/must"
)

// cacheByHand gives a broker a caching log that flushes only when the returned function is called.
func (w *world) cacheByHand(id int32) (flush func()) {
	sim := simdisk.New(1)
	e := must.Get(engine.OpenSimulated(engine.Options{
		Dir: "/data", FS: sim, CommitBytesMax: 16 << 10, RingBytes: 1 << 20, WALFileBytes: 1 << 20, WALBytes: 8 << 20, DiskReserveBytes: 1,
		NewQueue: func(disk.Mode, int) (disk.Queue, string, error) { return sim.NewQueue(128), "", nil },
		Now:      w.nodes[id].set.now,
	}, engine.Simulation{}))
	w.t.Cleanup(e.Abandon)
	w.nodes[id].set.dirs = dirs.Of(e)
	w.restart(id).Get("t", 0).log.SetConfig(engine.LogConfig{Caching: true, CachedMillis: 1000})
	return func() {
		for e.StepClock(); e.Step(); {
		}
	}
}

func TestCommittedReadsWaitForTheFlushOfTheServingReplica(t *testing.T) {
	w := newWorld(t, 2, 1)
	flush := map[int32]func(){1: w.cacheByHand(1), 2: w.cacheByHand(2)}
	s := w.open(1, 2)
	s.agree()
	send := func() {
		_, _, err := w.at(1).Append(oneRecord(-1, 0), Acks{}, nil, 0)
		must.OK(t, err)
		must.OK(t, w.at(2).AppendRun(s.in, s.run()))
	}
	send() // the first record waits for its flush
	flush[1]()
	flush[2]()
	send()
	must.OK(t, s.acknowledge())
	must.OK(t, w.at(2).AppendRun(s.in, s.run()))

	for id := range flush {
		p := w.at(id)
		seen := must.Get(p.BeginRead(NoEpoch))
		if seen.HighWatermark != 2 || seen.LastStableOffset != 1 {
			t.Fatalf("before the flush of node %d consumers find %+v", id, seen)
		}
		var committed, uncommitted markCounter
		if !p.Register(&committed.Registration, &committed, seen, true) || !p.Register(&uncommitted.Registration, &uncommitted, seen, false) {
			t.Fatal("a registration was refused")
		}
		flush[id]()
		if p.LastStableOffset() != 2 || committed.calls.Load() != 1 || uncommitted.marks != 0 {
			t.Errorf("the flush of node %d leaves the last stable offset at %d, and wakes %d committed and %d other readers",
				id, p.LastStableOffset(), committed.calls.Load(), uncommitted.marks)
		}
	}
}
