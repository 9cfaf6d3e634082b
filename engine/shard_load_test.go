package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdevice"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/wal"
)

// TestWritesThatMakeRoomPassOnceTheShardStaysTight, although no append waits in the engine.
func TestWritesThatMakeRoomPassOnceTheShardStaysTight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := &Shard{e: &Engine{o: Options{Now: time.Now}}, checkpointer: &checkpointer{}}, gate.New()
		for _, c := range []struct {
			tight bool
			after time.Duration
			want  gate.Class
		}{{false, 0, gate.Write}, {true, 0, gate.Urgent}, {true, 2 * tightMax, gate.Awaited}, {false, 0, gate.Write}} {
			time.Sleep(c.after)
			g.End(g.Begin(4096))
			g.End(g.Begin(4096))
			s.load.setTight(c.tight, time.Now)
			if time.Sleep(time.Millisecond); writeLane(s, g, gate.Write) != g.Lane(c.want) {
				t.Errorf("%+v: the lane is %+v", c, writeLane(s, g, gate.Write))
			}
			if pressed := s.load.pressed.Swap(false); pressed != (c.want == gate.Awaited) {
				t.Errorf("%+v: pressed is %t", c, pressed)
			}
		}
	})
}

// TestAShardAtRestIsNotTight wherever its WAL stands. Nothing would make room then, and bulk producers would wait for ever.
func TestAShardAtRestIsNotTight(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 1, func(o *Options) { o.WALFileBytes, o.WALBytes = 4*int64(o.CommitBytesMax), 64*int64(o.CommitBytesMax) })
	s := r.e.shards[0]
	for range 100 {
		r.write(32 << 10)
		r.offer() // the open commit pledges room too
		s.reclaim()
		if len(s.wal.Free()) >= wal.FilesReady && s.Load().Tight {
			t.Fatalf("the shard is tight with this WAL:\n%s", s.wal.String())
		}
	}
}

func TestAShardThatHoldsProducersBackKeepsFilesAtAnyRate(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 1)
	s := r.e.shards[0]
	for _, pressed := range []bool{false, true} {
		for first := s.wal.Generation(); s.wal.Generation() < first+3; r.rest(time.Second) {
			s.load.pressed.Store(pressed)
			r.write(32 << 10)
		}
		if kept := s.wal.Current().Kept() != nil || s.kept.next > 1; kept != pressed {
			t.Errorf("pressed is %t, and the WAL is:\n%s", pressed, s.wal.String())
		}
	}
}

func TestZerosFillASlowDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 64<<20 + disk.Alignment
		d := simdevice.New(simdevice.Spec{Rate: 125e6, Latency: 100 * time.Millisecond})
		s := &Shard{e: &Engine{o: Options{Now: time.Now}}, load: shardLoad{gate: d.Gate}}
		f, began := &zeroedFile{device: d}, time.Now()
		if err := s.writeZeros(f, 0, size, gate.Write); err != nil || f.end != size || time.Since(began) > 1500*time.Millisecond {
			t.Errorf("%d bytes have taken %v: %v", f.end, time.Since(began), err)
		}
	})
}

// zeroedFile takes sequential writes at the pace of a device.
type zeroedFile struct {
	disk.File
	device *simdevice.Device
	end    int64
}

func (f *zeroedFile) WriteAt(p []byte, off int64) (int, error) {
	return len(p), f.WritevAt([][]byte{p}, off)
}

func (f *zeroedFile) WritevAt(parts [][]byte, off int64) error {
	if off != f.end {
		return fmt.Errorf("a write begins at %d", off)
	}
	for _, p := range parts {
		f.end += int64(len(p))
	}
	time.Sleep(time.Until(f.device.Ask(1, int(f.end-off))))
	return nil
}

func (f *zeroedFile) Fdatasync() error { return nil }
