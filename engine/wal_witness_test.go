package engine

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// put appends a batch with a value, and waits until it is durable.
func (r *keptRig) put(l *Log, value string) {
	raw, h := testBatch(1, value, r.clock.UnixMilli())
	must.Get(l.Append(AppendRequest{Batch: raw, Header: h}))
	r.work()
}

// pass lets time pass in the steps of the background threads.
func (r *keptRig) pass(d time.Duration) {
	for ; d > 0; d -= backgroundTick {
		r.clock = r.clock.Add(backgroundTick)
		r.work()
	}
}

// loseEnd kills the process, and zeroes or cuts the current WAL file from so many blocks behind the one that has a value.
func (r *keptRig) loseEnd(value string, blocks int64, cut bool) {
	s := r.e.shards[0]
	path := s.walPath(s.wal.Current().Name())
	r.e.Abandon()
	r.disk.Kill()
	b := must.Get(disk.ReadFile(r.disk, path, 1<<30))
	at := bytes.Index(b, []byte(value))
	if at < 0 {
		r.t.Fatalf("%s does not have the value", path)
	}
	from := disk.AlignDown(int64(at)) + blocks*format.BlockSize
	f := must.Get(r.disk.OpenFile(path, os.O_RDWR, 0))
	if cut {
		must.OK(r.t, f.Truncate(from))
	} else {
		must.Get(f.WriteAt(make([]byte, int64(len(b))-format.BlockSize-from), from))
	}
	must.OK(r.t, f.Close())
}

func (r *keptRig) requireLossReported() {
	r.t.Helper()
	if len(must.Get(offline.Check(r.disk, r.o.Dir)).Problems) == 0 {
		r.t.Error("the check finds nothing")
	}
	if r.open(); len(r.e.Recovery().Damage) == 0 || r.e.Logs()[0].Quarantined() == "" {
		r.t.Error("the log is in service, and gives the offsets out again")
	}
}

func TestTheLostEndOfAnIdleWALIsReported(t *testing.T) {
	for _, kept := range []bool{false, true} {
		for _, cut := range []bool{false, true} {
			t.Run(fmt.Sprintf("kept %t, cut %t", kept, cut), func(t *testing.T) {
				r := newKeptRig(t, 1, func(o *Options) { o.Keep.BytesPerSecond = 1 })
				if kept {
					r.write(4<<20 + 300<<10)
				}
				for i := range 3 {
					r.put(r.e.Logs()[0], fmt.Sprint("record ", i))
					r.pass(2 * time.Second)
				}
				if (r.e.shards[0].wal.Current().Kept() != nil) != kept {
					t.Fatal("the current file is of the other kind")
				}
				r.loseEnd("record 1", 0, cut)
				r.requireLossReported()
			})
		}
	}
}

func TestALostMarkIsNoDamage(t *testing.T) {
	r := newKeptRig(t, 1)
	r.pass(2 * time.Second)
	r.put(r.e.Logs()[0], "the last record")
	r.pass(2 * time.Second)
	r.loseEnd("the last record", 1, false)
	if r.open(); len(r.e.Recovery().Damage) > 0 || r.e.Logs()[0].AppendedEnd() != 1 {
		t.Errorf("%+v", r.e.Recovery())
	}
}

func TestAQuietLoadGetsAFrameEveryTwoSecondsAndAnIdleShardNone(t *testing.T) {
	for _, gap := range []time.Duration{50 * time.Millisecond, 150 * time.Millisecond, 550 * time.Millisecond, time.Second} {
		r := newKeptRig(t, 1, func(o *Options) {
			o.CommitBytesMax, o.RingBytes, o.WALFileBytes, o.WALBytes = 1<<20, 4<<20, 4<<20, 12<<20 // one file takes it all
		})
		load := func(d time.Duration, value string) (frames uint64) {
			before := r.stats().CheckpointBytes
			for range d / gap {
				r.put(r.e.Logs()[0], value)
				r.pass(gap)
			}
			return (r.stats().CheckpointBytes - before) / format.FrameHeadBytes / 2 // each has a copy
		}
		load(3*time.Second, "first")
		if n := load(20*time.Second, "steady"); n < 7 || n > 13 {
			t.Errorf("a record every %v: %d frames in 20 s", gap, n)
		}
		r.pass(2 * time.Second)
		before := r.disk.EffectHash()
		if r.rest(time.Hour); r.disk.EffectHash() != before {
			t.Error("an idle shard has written")
		}
	}
}

func TestABusyShardGetsFewFrames(t *testing.T) {
	r := newKeptRig(t, 1, recycledOnly, func(o *Options) { o.WALFileBytes, o.WALBytes = 32<<20, 96<<20 })
	value := string(make([]byte, 100<<10))
	load := func(d time.Duration) (frames uint64) {
		before := r.stats().CheckpointBytes
		for range d / backgroundTick {
			r.put(r.e.Logs()[0], value)
			r.pass(backgroundTick)
		}
		return (r.stats().CheckpointBytes - before) / format.FrameHeadBytes / 2
	}
	load(8 * time.Second)
	if n := load(6 * time.Second); n > 0 {
		t.Errorf("%d frames", n)
	}
}

func TestTheLostEndOfAWALUnderALightLoadIsReported(t *testing.T) {
	r := newKeptRig(t, 1)
	for i := range 55 {
		r.put(r.e.Logs()[0], fmt.Sprintf("record %d.", i))
		r.pass(400 * time.Millisecond)
	}
	r.loseEnd("record 49.", 0, false) // two seconds before the last
	r.requireLossReported()
}

func TestADiscardedCommitIsReportedWithItsPartitions(t *testing.T) {
	const value = "the last record"
	for name, c := range map[string]struct {
		places func(value, commit int) []int
		want   string
	}{
		"a record":   {func(value, _ int) []int { return []int{value} }, "records of t-0 from offset 1, t-2 from offset 0."},
		"the header": {func(_, commit int) []int { return []int{commit} }, "records of t-0 from offset 1, t-2 from offset 0."},
		"the rows and the trailer": {func(_, commit int) []int {
			return []int{commit + format.CommitHeaderBytes, commit + format.BlockSize - format.TrailerBytes}
		}, "records of partitions that cannot be identified."},
	} {
		t.Run(name, func(t *testing.T) {
			r := newKeptRig(t, 3)
			logs := r.e.Logs()
			r.put(logs[0], "the first record")
			r.pass(2 * time.Second)
			raw, h := testBatch(1, "its neighbour", r.clock.UnixMilli())
			must.Get(logs[2].Append(AppendRequest{Batch: raw, Header: h}))
			r.put(logs[0], value)
			path := logs[0].s.walPath(logs[0].s.wal.Current().Name())
			r.e.Abandon()
			r.disk.Kill()
			at := bytes.Index(must.Get(disk.ReadFile(r.disk, path, 1<<30)), []byte(value))
			for _, pos := range c.places(at, at-at%format.BlockSize) {
				must.OK(t, r.disk.Rot(path, int64(pos), 0))
			}

			checked := must.Get(offline.Check(r.disk, r.o.Dir))
			if !checked.Discards || !strings.Contains(fmt.Sprint(checked.Notes), c.want) {
				t.Errorf("the check notes %v, want %q", checked.Notes, c.want)
			}
			var warnings string
			r.o.Warn = func(f string, a ...any) { warnings += fmt.Sprintf(f, a...) }
			if r.open(); !strings.Contains(warnings, c.want) {
				t.Errorf("the start warns %q, want %q", warnings, c.want)
			}
		})
	}
}
