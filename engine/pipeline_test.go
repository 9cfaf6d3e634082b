package engine

import (
	"errors"
	"maps"
	"syscall"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/internal/window"
	"millrace/internal/testkit/must"
)

// offer appends a batch of 16 KiB to the first log, and gives no thread a turn unless the append needs room.
func (r *keptRig) offer() {
	raw, h := testBatch(1, randomValue(r.bytes, 64)+string(make([]byte, 16<<10)), r.clock.UnixMilli())
	l := r.e.Logs()[0]
	a, err := l.Append(AppendRequest{Batch: raw, Header: h})
	for ; errors.Is(err, ErrBusy); a, err = l.Append(AppendRequest{Batch: raw, Header: h}) {
		r.work()
	}
	must.OK(r.t, err)
	batch.SetBaseOffset(raw, a.BaseOffset)
	batch.SetLeaderEpoch(raw, 0)
	r.want[0][a.BaseOffset] = raw
	r.bytes += uint64(len(raw))
}

// Producers have 40 batches unacknowledged, and the power goes out after some turns of the driver. The simulated queue completes
// operations in any order.
func TestAPowerCutInAFullPipelineLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	t.Run("overlapping", func(t *testing.T) { cutPowerInAFullPipeline(t, false, 1) })
	t.Run("alternating", func(t *testing.T) { cutPowerInAFullPipeline(t, true, 4) })
}

func cutPowerInAFullPipeline(t *testing.T, flushBlocks bool, step int) {
	t.Parallel()
	deep, betweenFiles := 0, 0
	for turns := 0; turns < 60; turns += step {
		r := newKeptRig(t, 1, func(o *Options) { o.writeBytes, o.RingBytes, o.Keep.flushBlocks = 16<<10, 8<<20, flushBlocks })
		r.write(3<<20 + turns<<14)
		s, l := r.e.shards[0], r.e.Logs()[0]
		for range 1 + turns%15 {
			for l.AppendedEnd()-l.AckEnd() < 40 {
				r.offer()
			}
			s.Poll()
			s.kept.step()
		}
		if groups := s.flight.groups; len(groups) > groupsUsual {
			if deep++; groups[0].file != groups[len(groups)-1].file {
				betweenFiles++
			}
		}
		acknowledged := l.AckEnd()
		r.disk.Crash(simdisk.Policy{Keep: 0.9, Tear: 0.01, KeepSize: 0.5, KeepNames: 0.5})
		r.e.Abandon()
		r.open()
		end := r.e.Logs()[0].AppendedEnd()
		if end < acknowledged || len(r.e.Recovery().Damage) > 0 {
			t.Fatalf("after %d turns %d records were acknowledged, and %d are back, with the damage %v", turns, acknowledged, end, r.e.Recovery().Damage)
		}
		maps.DeleteFunc(r.want[0], func(offset int64, _ []byte) bool { return offset >= end })
		r.check()
	}
	if deep < 20/step || betweenFiles < 5/step {
		t.Errorf("%d cuts have met more than two groups, and %d of them two files", deep, betweenFiles)
	}
}

func TestAFlushThatWouldBlockWritesWaitsForThem(t *testing.T) {
	t.Parallel()
	for _, flushBlocks := range []bool{false, true} {
		var s *Shard
		flushes, besideWrites := 0, 0
		r := newKeptRig(t, 1, func(o *Options) {
			o.writeBytes, o.RingBytes, o.Keep.flushBlocks = 16<<10, 8<<20, flushBlocks
			o.onWindow = func(w window.ID) {
				if s == nil || w != window.WALFlush || s.flight.groups[0].file.Kept() == nil {
					return
				}
				if flushes++; s.flight.writesTo(s.flight.groups[0].file) {
					besideWrites++
				}
			}
		})
		r.write(3 << 20)
		s = r.e.shards[0]
		for l := r.e.Logs()[0]; flushes < 20 && r.bytes < 32<<20; s.kept.step() {
			for l.AppendedEnd()-l.AckEnd() < 40 {
				r.offer()
			}
			s.Poll()
		}
		if flushes < 20 || (besideWrites == 0) != flushBlocks {
			t.Errorf("flushBlocks %v: %d of %d flushes began beside a write", flushBlocks, besideWrites, flushes)
		}
	}
}

func TestOnlyTheFirstFileOfALoadIsCopied(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 4, func(o *Options) {
		o.WALFileBytes, o.WALBytes, o.Keep.anyDisk = foreseenBytes*5/4, 5*foreseenBytes, true
	})
	s := r.e.shards[0]
	for w := s.wal.Current(); w.Size() < r.o.WALFileBytes; w = s.wal.Current() { // a new WAL begins with a small file
		r.write(256 << 10)
		r.rest(time.Minute)
	}
	r.clock = time.Unix(0, s.wal.Current().Begun())
	first := s.wal.Generation()
	r.write(int(r.o.WALFileBytes) * 9 / 8)
	if w := s.wal.Current(); w.Kept() == nil || w.Generation() != first+1 {
		t.Errorf("file %d of the load is %s", w.Generation()-first+1, w.Name())
	}
}

func TestAMoverThatIsBehindWritesManyStubsAtOnce(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 1, func(o *Options) { o.RingBytes = 8 << 20 })
	r.write(4 << 20)
	r.check()
	s, l := r.e.shards[0], r.e.Logs()[0]
	for range 128 {
		for r.offer(); l.AckEnd() < l.AppendedEnd(); {
			s.Poll()
			s.kept.step()
		}
	}
	m := newMover(s)
	if must.OK(t, m.moveLog(l)); m.runs != 1 {
		t.Errorf("128 stubs took %d runs", m.runs)
	}
	r.check()
}

func TestMoversFollowTheLatency(t *testing.T) {
	for _, c := range []struct {
		latency        time.Duration
		shards, movers int
	}{{200 * time.Microsecond, 1, 1}, {4 * time.Millisecond, 1, 9}, {time.Second, 1, moversMax}, {time.Second, 4, moversMax / 4}, {time.Second, 64, 1}} {
		if got := moversFor(c.latency, c.shards); got != c.movers {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestLogsAreMovedSideBySideAndAFailureOutranksAFullDisk(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 8, func(o *Options) { o.movers = 4 })
	q, logs := r.e.shards[0].moves, r.e.Logs()
	for broken := range 4 {
		arrived, all, result := make(chan *Log, len(logs)), make(chan struct{}), make(chan error)
		go func() {
			result <- q.spread(q.mover, logs, func(_ *mover, l *Log) error {
				arrived <- l
				if <-all; l == logs[broken] {
					return syscall.EIO
				}
				return syscall.ENOSPC
			})
		}()
		for range 4 {
			<-arrived
		}
		close(all)
		if err := <-result; !errors.Is(err, syscall.EIO) || disk.NoSpace(err) || len(arrived) > 0 {
			t.Errorf("the result is %v, and %d further logs were begun", err, len(arrived))
		}
	}
}

func TestManyMoversStoreEveryRecord(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	o.movers, o.chunkBytes = 4, 32<<10
	e := mustOpen(t, o)
	logs, want := mustCreate(t, e, "t", 12), make([]map[int64][]byte, 12)
	for i := range 3000 {
		raw, h := testBatch(1, randomValue(uint64(i), 4000), 1)
		p := i % len(logs)
		a := appendOne(t, logs[p], raw, h)
		batch.SetBaseOffset(raw, a.BaseOffset)
		batch.SetLeaderEpoch(raw, 0)
		if want[p] == nil {
			want[p] = make(map[int64][]byte)
		}
		want[p][a.BaseOffset] = raw
	}
	mustClose(t, e)
	e = mustOpen(t, o)
	defer mustClose(t, e)
	for _, l := range e.Logs() {
		checkDense(t, l, want[l.Partition()])
	}
}
