package engine

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/engine/producer"
	"millrace/internal/testkit/must"
)

// TestLogIDsAreNeverReused: also when the process dies between an opening, which writes a new checkpoint, and the
// next round.
func TestLogIDsAreNeverReused(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	e := mustOpen(t, o)
	logs := mustCreate(t, e, "gone", 3)
	raw, h := testBatch(1, "v", 1)
	appendOne(t, logs[0], raw, h)
	last := logs[2].ID()
	if err := e.DropLogs(logs); err != nil {
		t.Fatal(err)
	}
	mustClose(t, e)
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	for range 3 {
		e = mustOpen(t, o)
		_ = e.Close(canceled)
		r, err := offline.Check(nil, o.Dir)
		if err != nil || len(r.Problems) > 0 {
			t.Fatal(r.Problems, err)
		}
	}
	if _, head, _ := checkpointOf(t, disk.OS(), o.Dir); head.LSNFloor == 0 || head.Generation == 0 || head.NextLogID != last {
		t.Errorf("the checkpoint forgot: %+v", head)
	}
	e = mustOpen(t, o)
	if id := mustCreate(t, e, "new", 1)[0].ID(); id <= last {
		t.Errorf("log id %d was given out again (%d were)", id, last)
	}
	mustClose(t, e)
}

// withoutCopy removes the copy of the checkpoint, which earlier versions do not write.
func (d *checkDir) withoutCopy(t *testing.T) *checkDir {
	if err := os.Remove(d.path(format.CheckpointCopyName(0))); err != nil {
		t.Fatal(err)
	}
	return d
}

// TestRepairReplaysAWALThatHasEverything: a lost checkpoint costs nothing while the WAL goes back to the first commit.
func TestRepairReplaysAWALThatHasEverything(t *testing.T) {
	t.Parallel()
	d := newCheckDir(t, true).withoutCopy(t)
	if err := os.Remove(oneFile(t, d, 0, "shard-000/checkpoint-*")); err != nil {
		t.Fatal(err)
	}
	if r := mustCheck(t, d); len(r.Problems) != 1 {
		t.Errorf("found %v", r.Problems)
	}
	if _, err := repairDir(context.Background(), d.o, true); err != nil {
		t.Fatal(err)
	}
	d.verify(t, nil)
}

// TestLostCheckpointIsNoEmptyDirectory: once the WAL does not go back to the first commit, the logs that only the checkpoint knew must not come back as empty
// ones, and repair says that they are lost.
func TestLostCheckpointIsNoEmptyDirectory(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 2)
	o, s := e.o, e.shards[0]
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	for s.stats.recycled.Load() < 20 { // each of the 16 files was used again
		if _, err := logs[1].Append(AppendRequest{Batch: raw, Header: h}); err != nil && !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
		step()
	}
	if err := e.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(o.FS.Remove(s.checkpointer.file.Path()), o.FS.Remove(o.path(format.CheckpointCopyName(s.id)))); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		var damage *CorruptionError
		if _, err := Open(o); !errors.As(err, &damage) {
			t.Fatalf("opened without its checkpoint: %v", err)
		}
	}
	r, err := repairDir(context.Background(), o, true)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Lost) != 1 || r.Lost[0].Topic != "t" || r.Lost[0].Partition != 1 {
		t.Errorf("lost %v", r.Lost)
	}
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	e.Abandon()
}

// TestRepairDeletesNothing: with checkpoint and WAL gone no log can be proved, and every segment is set aside.
func TestRepairDeletesNothing(t *testing.T) {
	t.Parallel()
	d := newCheckDir(t, true).withoutCopy(t)
	segments, err := filepath.Glob(d.path("logs/*/*.log"))
	if err != nil || len(segments) < 5 {
		t.Fatal(segments, err)
	}
	for _, name := range []string{"checkpoint-*", "wal-*"} {
		if err := os.Remove(oneFile(t, d, 0, "shard-000/"+name)); err != nil {
			t.Fatal(err)
		}
	}
	// An opening that knows of no logs does not take their folders for those of dropped ones.
	e, err := Open(d.o)
	if err != nil {
		t.Fatal(err)
	}
	e.deleteOrphanFiles(func() bool { return true })
	mustClose(t, e)
	if now, err := filepath.Glob(d.path("logs/*/*.log")); err != nil || len(now) != len(segments) {
		t.Fatalf("%d segments are left of %d: %v", len(now), len(segments), err)
	}
	if r := mustCheck(t, d); len(r.Problems) < 2 {
		t.Errorf("found only %v", r.Problems)
	}
	rep, err := repairDir(context.Background(), d.o, true)
	if err != nil {
		t.Fatal(err)
	}
	kept, err := filepath.Glob(filepath.Join(rep.SetAside, "logs/*/*.log"))
	if err != nil || len(kept) != len(segments) {
		t.Errorf("%d segments set aside of %d: %v", len(kept), len(segments), err)
	}
	e = mustOpen(t, d.o)
	mustCreate(t, e, "long", 1)
	mustClose(t, e)
}

// TestOpenRefusesACheckpointWithADamagedFrame: going on from the frames before it would bring back states that are long gone.
func TestOpenRefusesACheckpointWithADamagedFrame(t *testing.T) {
	t.Parallel()
	d := newCheckDir(t, false).withoutCopy(t)
	path := oneFile(t, d, 0, "shard-000/checkpoint-*")
	flip(t, path, format.CheckpointHeadBytes+20)
	var damage *CorruptionError
	if _, err := Open(d.o); !errors.As(err, &damage) || damage.File != path || damage.Pos != format.CheckpointHeadBytes {
		t.Fatalf("got %v", err)
	}
	if _, err := repairDir(context.Background(), d.o, true); err != nil {
		t.Fatal(err)
	}
	d.verify(t, nil)
}

// TestWALGenerationsAreNeverReused: also when all WAL files are lost, because one of them may turn up again.
func TestWALGenerationsAreNeverReused(t *testing.T) {
	e, _, step := smallDisk(t, 1<<40, 1)
	step()
	o, s := e.o, e.shards[0]
	if err := e.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	names, err := o.FS.ReadDir(s.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if _, _, ok := format.ParseWALFile(name); ok {
			if err := o.FS.Remove(s.path(name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	if now := e.shards[0].wal.Generation(); s.wal.Generation() == 0 || now < s.wal.Generation() {
		t.Errorf("generations go on from %d, %d was given out", now, s.wal.Generation())
	}
}

// TestFramesStayReadable: logs share a frame, but an opening reads each frame into memory, and producers can make a log's entry large.
func TestFramesStayReadable(t *testing.T) {
	t.Parallel()
	e, logs, _ := smallDisk(t, 1<<40, 4)
	defer e.Abandon()
	for _, l := range logs {
		l.stable.Producers = producer.New()
		for id := range int64(50_000) {
			l.stable.Producers.Apply(batch.Header{ProducerID: id, NumRecords: 1})
		}
		l.stable.SetCheckpointDue()
	}
	w := e.shards[0].checkpointer
	if _, err := w.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	f := bytes.NewReader(must.Get(disk.ReadFile(e.fs, w.file.Path(), 1<<30)))
	for pos := int64(format.CheckpointHeadBytes); pos < f.Size(); {
		frame, h, err := format.ReadFrame(f, pos, f.Size())
		if err != nil || frame == nil {
			t.Fatalf("no frame at byte %d: %v", pos, err)
		}
		if entry := int(h.Length / max(1, h.Count)); int(h.Length) >= format.FrameBytesTarget+entry {
			t.Errorf("a frame holds %d logs of %d bytes", h.Count, entry)
		}
		pos += int64(len(frame))
	}
}
