package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/internal/wal"
	"millrace/internal/testkit/must"
)

// removalRig has a log that takes the load, and one from which retention or compaction removes a value.
type removalRig struct {
	*keptRig
	compacts bool
}

func newRemovalRig(t *testing.T, compacts bool, change ...func(*Options)) *removalRig {
	r := &removalRig{newKeptRig(t, 2, change...), compacts}
	r.e.Logs()[0].SetConfig(LogConfig{Delete: true, RetentionBytes: 1 << 20, RetentionMillis: -1, SegmentBytes: 1 << 20})
	r.e.Logs()[1].SetConfig(LogConfig{Compact: compacts, Delete: !compacts, RetentionBytes: -1, RetentionMillis: 1000, MaxCompactionLagMillis: 1000})
	r.e.ApplyRetention()
	return r
}

func (r *removalRig) add(l *Log, value string) {
	raw := one(r.clock.UnixMilli(), "key", value)
	must.Get(l.Append(AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))}))
	l.SetHighWatermarkHint(l.AppendedEnd())
}

// load lets seconds pass in which the first log takes so many bytes each.
func (r *removalRig) load(seconds, bytes int) {
	value := strings.Repeat("x", 60<<10)
	for range seconds {
		for n := 0; n < bytes; n += len(value) {
			r.add(r.e.Logs()[0], value)
			r.work()
		}
		r.clock = r.clock.Add(time.Second)
		r.work()
	}
}

// writeAndRemove puts the value into the WAL and the checkpoint, and has it removed under a load.
func (r *removalRig) writeAndRemove(load int) {
	r.t.Helper()
	l := r.e.Logs()[1]
	r.add(l, erasedValue)
	r.add(l, "replaces it")
	r.work()
	must.Get(l.s.checkpointer.round(l.s.durableLSN.Load()))
	for range 3 {
		r.load(2, load)
		r.e.ApplyRetention()
		r.e.Compact()
	}
	if len(r.found()) == 0 && load == 0 {
		r.t.Fatal("the value is in no file: this tests nothing")
	}
}

func (r *removalRig) found() []string { return (&erasureRig{disk: r.disk}).found(r.o.Dir) }

func (r *removalRig) requireErased() {
	r.t.Helper()
	if found := r.found(); len(found) > 0 {
		r.t.Fatalf("the value is still in %v", found)
	}
}

func recycledOnly(o *Options) { o.Keep.BatchBytes = 0 }

func TestAQuietShardErasesWhatRetentionAndCompactionRemove(t *testing.T) {
	t.Parallel()
	for _, compacts := range []bool{false, true} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprintf("compacts %t, restarts %t", compacts, restarts), func(t *testing.T) {
				r := newRemovalRig(t, compacts)
				for range 2 { // the second removal meets the rest after the first purge
					r.writeAndRemove(0)
					r.load(55, 0)
				}
				if r.writeAndRemove(0); restarts {
					r.crash()
					r.open()
					r.e.deleteOrphanFiles(func() bool { return true })
				}
				r.load(120, 0)
				if r.requireErased(); r.e.meta.ErasedMillis == wal.LongAgo {
					t.Error("meta says that a purge is pending")
				}
				before := r.disk.EffectHash()
				if r.rest(time.Hour); r.disk.EffectHash() != before {
					t.Error("an idle shard has written")
				}
			})
		}
	}
}

func TestKeptFilesAreWipedWhenTheShardIsQuiet(t *testing.T) {
	t.Parallel()
	r := newRemovalRig(t, true, func(o *Options) { o.Keep.BytesPerSecond = 1 })
	r.e.Logs()[0].SetConfig(LogConfig{})
	r.load(6, 2*busyRate)
	r.writeAndRemove(2 * busyRate)
	if found := strings.Join(r.found(), " "); !strings.Contains(found, "kept/") || r.e.purgesPending() {
		t.Fatalf("the value is in %q, and a purge is pending: %t", found, r.e.purgesPending())
	}
	r.load(120, 0)
	r.requireErased()
}

func TestABusyShardLeavesErasureToItsLoad(t *testing.T) {
	t.Parallel()
	const load = 3 * busyRate / 2
	r := newRemovalRig(t, true, recycledOnly, func(o *Options) { o.WALFileBytes, o.WALBytes = 1<<20, 16<<20 })
	s := r.e.shards[0]
	r.load(15, load) // the WAL has all its files then
	before, zeros := r.stats(), s.stats.zeroWrites.Bytes.Load()
	r.writeAndRemove(load)
	for range 12 {
		r.load(10, load)
		if r.e.ApplyRetention(); r.e.meta.ErasedMillis == wal.LongAgo {
			t.Fatal("the next start would purge the whole shard")
		}
	}
	r.requireErased()
	after, runs := r.stats(), s.eraser.purge.runs
	extra, written := s.stats.zeroWrites.Bytes.Load()-zeros+after.CheckpointBytes-before.CheckpointBytes, after.WALBytes-before.WALBytes
	if t.Logf("%d purges; %d bytes of zeros and checkpoints beside %d bytes of commits", runs, extra, written); runs < 2 || extra > written/50 {
		t.Error("want two purges or more, for less than 2 % of the bytes")
	}
}

func TestALongPurgeIsFollowedByALongRest(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	for worked, want := range map[time.Duration]time.Duration{0: removalRestMin, 4 * time.Second: 200 * time.Second, 24 * time.Hour: removalRestMax} {
		var r removals
		if r.rest(&purgeRun{worked: worked / 2, workedFrom: now.Add(-worked / 2)}, now); r.restTo.Sub(now) != want {
			t.Errorf("%v of work are followed by %v of rest, want %v", worked, r.restTo.Sub(now), want)
		}
	}
}
