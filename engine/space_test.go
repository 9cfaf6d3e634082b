package engine

import (
	"errors"
	"io/fs"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// smallDisk opens an engine on a disk with so many bytes of room, and returns a function that lets a second pass.
func smallDisk(t *testing.T, room int64, logs int) (e *Engine, all []*Log, step func()) {
	t.Helper()
	sim, now := simdisk.New(1), time.Unix(1_700_000_000, 0)
	o := byHand(t, sim)
	o.Now = func() time.Time { return now }
	o.WALFileBytes, o.WALBytes, o.DiskReserveBytes, o.chunkBytes = 64<<10, 16*64<<10, 64<<10, 16<<10
	o.growth.leisurelyFill = time.Hour // the WAL grows as under a fast load, although each step takes a second
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	specs := make([]LogSpec, logs)
	for i := range specs {
		specs[i] = LogSpec{TopicID: TopicID{1}, Topic: "t", Partition: int32(i)}
	}
	if all, err = e.CreateLogs(specs); err != nil {
		t.Fatal(err)
	}
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free + room)
	return e, all, func() {
		now = now.Add(time.Second)
		e.Step()
		e.StepBackground()
		e.StepClock()
	}
}

// fill appends to the logs by turns until the disk is full.
func fill(t *testing.T, logs []*Log, step func()) {
	t.Helper()
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	for i, refused := 0, 0; refused < 100; i++ {
		if _, err := logs[i%len(logs)].Append(AppendRequest{Batch: raw, Header: h}); errors.Is(err, ErrDiskFull) {
			refused++
		} else if err != nil && !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
		step()
	}
}

// TestDeletingHealsAFullDisk fills a disk to the last byte while the WAL still has files to be made. Deleting all records must bring the
// room back, although they lie in a segment that is still written to.
func TestDeletingHealsAFullDisk(t *testing.T) {
	e, logs, step := smallDisk(t, 600<<10, 1)
	defer e.Abandon()
	fill(t, logs, step)
	if s := e.shards[0]; len(s.wal.Free())+len(s.wal.Full())+1 == 16 {
		t.Fatal("the WAL has all its files: this tests nothing")
	}
	sim := e.o.FS.(*simdisk.Disk)
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free) // others take the rest
	l := logs[0]
	if err := l.SetLogStart(l.AckEnd()); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		step()
	}
	raw, h := testBatch(1, "again", 1)
	if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil {
		t.Errorf("after deleting everything: %v, with %d bytes free", err, e.FreeBytes())
	}
}

// TestDroppingALogHealsAFullDisk: others have taken the last byte while the ring and the WAL were full. What the other logs have there finds no
// room, which must not keep the files of the dropped one. They take all room that deleted WAL files leave, so for some numbers of batches
// the checkpoint needs the spare file.
func TestDroppingALogHealsAFullDisk(t *testing.T) {
	t.Parallel()
	for batches := 150; batches < 300; batches += 5 {
		t.Run(strconv.Itoa(batches), func(t *testing.T) { dropALogOfAFullDisk(t, batches) })
	}
}

func dropALogOfAFullDisk(t *testing.T, batches int) {
	e, logs, step := smallDisk(t, 4<<20, 2)
	defer e.Abandon()
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	add := func(i int) error {
		_, err := logs[i%2].Append(AppendRequest{Batch: raw, Header: h})
		if err != nil && !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
		return err
	}
	for i := range batches {
		_ = add(i)
		step()
	}
	for i := 0; add(i) == nil; i++ {
		e.shards[0].Poll()
	}
	sim := e.o.FS.(*simdisk.Disk)
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free)
	for range 50 {
		step()
	}
	if err := e.DropLogs(logs[:1]); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		step()
	}
	if spare, err := sim.Stat(e.o.path(format.SpareName)); e.DiskFull() || e.FreeBytes() == 0 || spare.Size != spareBytes {
		t.Errorf("%d bytes are free, and the spare file has %d: %v", e.FreeBytes(), spare.Size, err)
	}
	if _, err := e.shards[0].checkpointer.round(e.shards[0].durableLSN.Load()); err != nil || e.unmoved() > 0 {
		t.Errorf("%d bytes are not in segments: %v", e.unmoved(), err)
	}
}

// TestWhatTheRingHoldsFindsRoom: produce must be refused while there is room for all records that are not in segments yet.
func TestWhatTheRingHoldsFindsRoom(t *testing.T) {
	e, logs, step := smallDisk(t, 1500<<10, 40)
	defer e.Abandon()
	fill(t, logs, step)
	unmoved := e.unmoved()
	if unmoved <= e.o.DiskReserveBytes {
		t.Fatalf("only %d bytes are not in segments: this tests nothing", unmoved)
	}
	if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
		t.Errorf("%d bytes of records had no room: %v", unmoved, err)
	}
}

// TestOpeningOnAFullDisk: what is there must be served, and can be deleted.
func TestOpeningOnAFullDisk(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	o := e.o
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	if _, err := logs[0].Append(AppendRequest{Batch: raw, Header: h}); err != nil {
		t.Fatal(err)
	}
	for logs[0].AckEnd() < 1 {
		step()
	}
	sim := o.FS.(*simdisk.Disk)
	e.Abandon()
	sim.Kill()
	if err := sim.Remove(o.path(format.MetaCopyName)); err != nil { // versions before this file have not left any
		t.Fatal(err)
	}
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free)
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	l := e.Log(TopicID{1}, 0)
	checkDense(t, l, map[int64][]byte{0: raw})
	if l.AppendedEnd() != 1 || !e.DiskFull() {
		t.Errorf("the log ends at %d, disk full: %v", l.AppendedEnd(), e.DiskFull())
	}
	if err := l.SetLogStart(1); err != nil {
		t.Error(err)
	}
}

// TestRetentionHealsAFullDisk: the newest segment of an idle log cannot be ended when there is no room for its last block. Those before it can go all the same.
func TestRetentionHealsAFullDisk(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	defer e.Abandon()
	l := logs[0]
	l.SetConfig(LogConfig{SegmentBytes: 30_000, RetentionMillis: 1, RetentionBytes: -1, Delete: true})
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	for range 7 {
		if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil {
			t.Fatal(err)
		}
		step()
	}
	for l.AckEnd() < 7 {
		step()
	}
	if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	sim := e.o.FS.(*simdisk.Disk)
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free) // others take the rest
	l.SetHighWatermarkHint(7)
	e.ApplyRetention()
	if l.LogStartOffset() != 6 {
		t.Errorf("the log starts at %d: %+v", l.LogStartOffset(), l.Segments())
	}
}

// TestOpeningWithoutRoomForTheWAL: the process was killed on a disk that is almost full. What the WAL has does not fit into the ring, nor on
// the disk beside the files that the process had written it to.
func TestOpeningWithoutRoomForTheWAL(t *testing.T) {
	sim, now := simdisk.New(1), time.Unix(1_700_000_000, 0)
	o := byHand(t, sim)
	o.FS = stepFS{Disk: sim}
	o.Now = func() time.Time { return now }
	o.RingBytes, o.WALFileBytes, o.WALBytes = 64<<10, 64<<10, 16*64<<10
	o.DiskReserveBytes, o.chunkBytes = 128<<10, 16<<10
	sim.SetCapacity(3308 << 10)
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	logs, err := e.CreateLogs([]LogSpec{{TopicID: TopicID{1}, Topic: "t", Config: LogConfig{SegmentBytes: 64 << 10}}})
	if err != nil {
		t.Fatal(err)
	}
	step := func() {
		now = now.Add(10 * time.Millisecond)
		e.Step()
		e.StepBackground()
		e.StepClock()
	}
	fill(t, logs, step)
	want := make(map[int64][]byte)
	raw, _ := testBatch(1, string(make([]byte, 9000)), 1)
	for at := range logs[0].AckEnd() {
		want[at] = raw
	}
	e.Abandon()
	sim.Kill()
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free + 32<<10)
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer func() { e.Abandon() }()
	if n := e.shards[0].ring.Len(); n == 4 {
		t.Fatal("all had room: this tests nothing")
	}
	l := e.Logs()[0]
	checkDense(t, l, want)
	e.deleteOrphanFiles(func() bool { return true })
	for range 100 {
		step()
	}
	if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil || e.unmoved() > 0 {
		t.Errorf("the files of the last process are gone, and %d bytes find no room: %v", e.unmoved(), err)
	}
}

// TestFilesGivenUpOnAFullDiskAreNotMissed: the end of the WAL is no damage where the checkpoint has all that was there.
func TestFilesGivenUpOnAFullDiskAreNotMissed(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	o := e.o
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	for logs[0].AppendedEnd() < 40 {
		if _, err := logs[0].Append(AppendRequest{Batch: raw, Header: h}); err != nil && !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
		step()
	}
	for range 10 {
		step()
	}
	if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		e.Abandon()
		o.FS.(*simdisk.Disk).Kill()
		var err error
		if e, err = Open(o); err != nil {
			t.Fatal(err)
		}
		if r := e.Recovery(); len(r.Damage) > 0 {
			t.Errorf("damage where there is none: %v", r.Damage)
		}
		e.shards[0].handleDiskFull(syscall.ENOSPC)
	}
	e.Abandon()
}

// TestOpeningOnAFullDiskAgainAndAgain: what an opening leaves free somebody takes before the next one.
func TestOpeningOnAFullDiskAgainAndAgain(t *testing.T) {
	e, _, _ := smallDisk(t, 1<<40, 1)
	o, sim := e.o, e.o.FS.(*simdisk.Disk)
	o.DiskReserveBytes = 1 << 20
	for range 4 {
		e.Abandon()
		sim.Kill()
		free, total, err := sim.Statfs("/")
		if err != nil {
			t.Fatal(err)
		}
		sim.SetCapacity(total - free)
		if e, err = Open(o); err != nil {
			t.Fatal(err)
		}
	}
	sim.SetCapacity(1 << 40)
	e.Abandon()
	sim.Kill()
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	if info, err := sim.Stat(o.path(format.SpareName)); err != nil || info.Size != spareBytes {
		t.Errorf("with room on the disk the spare file has %d bytes: %v", info.Size, err)
	}
}

// TestDeletedLogsLeaveTheMemory, also those that never had a file: topics that come and go write too little for the WAL to need a round.
func TestDeletedLogsLeaveTheMemory(t *testing.T) {
	e, logs, step := smallDisk(t, 10<<20, 3)
	defer e.Abandon()
	if err := e.DropLogs(logs[1:]); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		step()
	}
	if len(e.byID) != 1 {
		t.Errorf("%d logs are known, not one", len(e.byID))
	}
}

// TestAFlushIsNotRepeatedForWantOfSpace: where writes get their room late (quotas, thin provisioning), it may be the flush of a segment
// that finds none. The kernel has let go of the blocks then, and the next flush succeeds without them.
func TestAFlushIsNotRepeatedForWantOfSpace(t *testing.T) {
	sim := simdisk.New(1)
	o := byHand(t, sim)
	o.OnFailed = func(error) {}
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	l := mustCreate(t, e, "t", 1)[0]
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	appendOne(t, l, raw, h)
	for e.Step() {
	}
	sim.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Fsync && strings.HasSuffix(op.Path, ".log") {
			return simdisk.Fault{Err: syscall.EDQUOT}
		}
		return simdisk.Fault{}
	})
	w := e.shards[0].checkpointer
	w.urgent.Store(true)
	l.stable.SetCheckpointDue()
	w.step()
	sim.SetFaults(nil)
	if e.Failed() == nil {
		t.Error("the engine goes on with a segment that is not on the disk")
	}
	w.urgent.Store(true)
	e.o.Now = func() time.Time { return time.Now().Add(time.Hour) }
	w.step()
	if err := w.finalRound(t.Context()); err != nil {
		t.Error(err)
	}
	e.Abandon()
	sim.Crash(simdisk.LoseAll())
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	if got := readAll(t, e.Logs()[0], 0); len(got) != 1 || len(got[0]) != len(raw) {
		t.Errorf("%d batches are left of an acknowledged one", len(got))
	}
}

// TestAFullDiskDoesNotHideALostCheckpoint: the flush of a frame failed, and the process ended. The next one can read the frame, which is
// not on the disk, and has no room for another checkpoint. It must not give WAL files away on the word of that frame.
func TestAFullDiskDoesNotHideALostCheckpoint(t *testing.T) {
	sim := simdisk.New(1)
	o := byHand(t, sim)
	o.WALFileBytes, o.WALBytes, o.RingBytes = 64<<10, 4*64<<10, 256<<10
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	l := mustCreate(t, e, "t", 1)[0]
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	want := make(map[int64][]byte)
	fillWAL := func() {
		for {
			if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); errors.Is(err, ErrBusy) {
				return
			} else if err != nil {
				t.Fatal(err)
			}
			want[int64(len(want))] = raw
			for e.Step() {
			}
		}
	}
	fillWAL()
	for range 2 {
		e.shards[0].checkpointer.step() // makes another file
		fillWAL()
	}
	frames := 0
	sim.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Fsync && strings.Contains(op.Path, format.CheckpointPrefix) {
			if frames++; frames == 2 { // the first says where the records are, this one that the WAL is not needed for them
				return simdisk.Fault{Err: syscall.ENOSPC}
			}
		}
		return simdisk.Fault{}
	})
	if _, err := e.shards[0].checkpointer.round(^uint64(0)); !disk.NoSpace(err) {
		t.Fatal(err)
	}
	sim.SetFaults(nil)
	e.Abandon()
	sim.Kill()
	sim.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if strings.Contains(op.Path, format.CheckpointPrefix) && strings.HasSuffix(op.Path, disk.TempSuffix) {
			return simdisk.Fault{Err: syscall.ENOSPC}
		}
		return simdisk.Fault{}
	})
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	sim.SetFaults(nil)
	l = e.Logs()[0]
	fillWAL()
	e.Abandon()
	sim.Crash(simdisk.LoseAll())
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	if r := e.Recovery(); len(r.Damage) > 0 {
		t.Error(r.Damage)
	}
	checkDense(t, e.Logs()[0], want)
}

// TestLogsThatWaitedForRoomAreMoved: the disk was full, and while what waited for room is moved another log has to be.
func TestLogsThatWaitedForRoomAreMoved(t *testing.T) {
	e, logs, _ := smallDisk(t, 1<<40, 3)
	defer e.Abandon()
	sim, w := e.o.FS.(*simdisk.Disk), e.shards[0].moves
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	add := func() {
		for _, l := range logs {
			if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil {
				t.Fatal(err)
			}
			w.want(l)
		}
		for e.Step() {
		}
	}
	add()
	w.step()
	add()
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free)
	w.step()
	sim.SetCapacity(total)
	e.o.onWindow = func(at window.ID) {
		if at == window.SegmentWrite {
			w.want(logs[0]) // it has been moved, and has more by now
		}
	}
	w.step()
	w.step()
	for _, l := range logs {
		if l.unmoved > 0 {
			t.Errorf("%d bytes of %s are not in its segment", l.unmoved, l)
		}
	}
}

// takeAllRoom fills a simulated disk as another program would.
func takeAllRoom(t *testing.T, sim *simdisk.Disk) {
	free, total, err := sim.Statfs("/")
	must.OK(t, err)
	sim.SetCapacity(total - free)
}

// greedyFS gives all room that a removal or a truncation frees to another program, before the next file is opened.
type greedyFS struct {
	*simdisk.Disk
	t *testing.T
}

func (g greedyFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	takeAllRoom(g.t, g.Disk)
	return g.Disk.OpenFile(name, flag, perm)
}

func TestOpeningsBesideAGreedyProgramLeaveTheSpareFileToADeletion(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 40)
	o, sim := e.o, e.o.FS.(*simdisk.Disk)
	raw, h := testBatch(1, string(make([]byte, 7000)), 1)
	for i := range 140 { // the tail blocks of the other logs take more than the spare file has
		must.Get(logs[max(0, i-100)].Append(AppendRequest{Batch: raw, Header: h}))
		step()
		step()
	}
	must.Get(e.shards[0].checkpointer.round(^uint64(0)))
	now := o.Now()
	o.FS, o.Now = greedyFS{sim, t}, func() time.Time { return now }
	for range 3 {
		e.Abandon()
		sim.Kill()
		e = must.Get(Open(o))
	}
	e.Abandon()
	sim.Kill()
	if checked := must.Get(offline.Check(sim, o.Dir)); len(checked.Problems) > 0 {
		t.Errorf("check: %v", checked.Problems)
	}
	o.FS = sim
	takeAllRoom(t, sim)
	e = must.Get(Open(o))
	defer e.Abandon()
	takeAllRoom(t, sim)
	for _, l := range e.Logs() {
		l.stable.SetCheckpointDue() // as a round does that finds no room
	}
	must.OK(t, e.DropLogs(e.Logs()[:1]))
	for range 20 {
		now = now.Add(time.Second)
		e.Step()
		e.StepBackground()
	}
	if spare := must.Get(sim.Stat(o.path(format.SpareName))); e.FreeBytes() < 100<<10 || spare.Size != spareBytes {
		t.Errorf("%d bytes are free, and the spare file has %d", e.FreeBytes(), spare.Size)
	}
}
