package engine

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/teardown"
)

// singleCopy is a directory on a simulated disk with the partitions of topic t, and what they have acknowledged.
type singleCopy struct {
	t    *testing.T
	o    Options
	disk *simdisk.Disk
	e    *Engine
	step func()
	want map[int32][][]byte
}

const (
	singleLogs = 6
	busyLog    = singleLogs - 1 // its records are not compared
)

func newSingleCopy(t *testing.T) *singleCopy {
	e, logs, tick := smallDisk(t, 1<<40, singleLogs)
	d := &singleCopy{t: t, o: e.o, disk: e.o.FS.(*simdisk.Disk), e: e, step: tick, want: map[int32][][]byte{}}
	for _, l := range logs {
		l.SetConfig(LogConfig{SegmentBytes: 16 << 10})
	}
	return d
}

func (d *singleCopy) log(partition int32) *Log { return d.e.Log(TopicID{1}, partition) }

// give appends a batch in a commit of its own.
func (d *singleCopy) give(partition int32, raw []byte) {
	l := d.log(partition)
	err := ErrBusy
	for ; errors.Is(err, ErrBusy); d.step() {
		err = l.AppendAt(l.AppendedEnd(), raw, l.AppendedEnd())
	}
	must.OK(d.t, err)
	for l.AckEnd() < l.AppendedEnd() {
		d.step()
	}
	if partition != busyLog {
		d.want[partition] = append(d.want[partition], raw)
	}
}

func (d *singleCopy) write(partition int32, batches, size int) {
	for range batches {
		b := batch.NewBuilder(d.log(partition).AppendedEnd(), 0)
		b.Append(d.o.Now().UnixMilli(), nil, fmt.Appendf(nil, "<%d/%d>%s", partition, len(d.want[partition]), strings.Repeat("v", size)), nil)
		d.give(partition, b.Build())
	}
}

// abort appends a transaction of one batch that is aborted.
func (d *singleCopy) abort(partition int32) {
	at := d.log(partition).AppendedEnd()
	b := batch.NewBuilder(at, 0)
	b.SetProducer(7, 1, 0)
	b.SetTransactional()
	b.Append(d.o.Now().UnixMilli(), nil, []byte("aborted"), nil)
	d.give(partition, b.Build())
	d.give(partition, batch.BuildMarker(at+1, 0, 7, 2, d.o.Now().UnixMilli(), batch.Abort, 3))
}

// overwriteWAL uses every WAL file again.
func (d *singleCopy) overwriteWAL() { d.write(busyLog, 130, 9000) }

// idle leaves logs with segments and tails that only the checkpoint knows. Partition 0 has nothing but a tail.
func (d *singleCopy) idle() *singleCopy {
	for p := range int32(busyLog) {
		d.write(p, 2+10*int(p), 900)
	}
	d.abort(2)
	d.overwriteWAL()
	return d
}

func (d *singleCopy) kill() {
	for range 5 { // the Mark
		d.step()
	}
	d.e.Abandon()
	d.disk.Kill()
}

func (d *singleCopy) open() (err error) {
	if d.e, err = Open(d.o); err != nil {
		d.disk.Kill()
	}
	d.step = func() {
		d.e.Step()
		d.e.StepBackground()
	}
	return err
}

func (d *singleCopy) read(path string) []byte { return must.Get(disk.ReadFile(d.disk, path, 1<<30)) }

// openedByOldRelease changes meta as the opening of a version without copies does.
func (d *singleCopy) openedByOldRelease() {
	m := must.Get(format.ReadMeta(d.disk, "/data/meta"))
	m.CheckpointCopies = false
	must.OK(d.t, disk.WriteFileAtomic(d.disk, "/data/meta", m.Encode()))
}

var fileHarms = []string{"flip", "zero", "eio", "cut", "cut to a block", "remove"}

func (d *singleCopy) harm(how, path string, at int64) {
	f, block := must.Get(d.disk.OpenFile(path, os.O_RDWR, 0)), disk.AlignDown(at)
	switch how {
	case "flip":
		must.OK(d.t, d.disk.Rot(path, at, 0))
	case "zero":
		must.Get(f.WriteAt(make([]byte, min(format.BlockSize, must.Get(f.Size())-block)), block))
	case "eio":
		gone := false
		d.disk.SetFaults(func(op simdisk.Op) (fault simdisk.Fault) {
			mine := strings.TrimSuffix(op.Path, format.WALDamagedSuffix) == path
			gone = gone || op.Kind == simdisk.Create && (op.Path == path+disk.TempSuffix || op.Path == path+format.WALTempSuffix)
			if mine && !gone && op.Kind == simdisk.Read && op.Off < block+format.BlockSize && block < op.Off+int64(op.Len) {
				fault.Err = syscall.EIO
			}
			return fault
		})
	case "cut":
		must.OK(d.t, f.Truncate(at))
	case "cut to a block":
		must.OK(d.t, f.Truncate(block))
	case "remove":
		must.OK(d.t, d.disk.Remove(path))
	}
	must.OK(d.t, errors.Join(f.Fdatasync(), f.Close()))
}

// inWAL returns the place of some bytes in the WAL.
func (d *singleCopy) inWAL(text []byte) (string, int64) {
	for _, f := range walFilesOf(d.t, d.disk, "/data/shard-000") {
		if at := bytes.Index(f.b, text); at >= 0 {
			return f.path, int64(at)
		}
	}
	d.t.Fatalf("the WAL lacks %q", text)
	return "", 0
}

func (d *singleCopy) repairOptions() offline.RepairOptions {
	o := repairOptions(d.o)
	o.Partitions = func() (list []offline.Partition) {
		for p := range int32(singleLogs) {
			list = append(list, offline.Partition{Topic: "t", TopicID: TopicID{1}, Number: p})
		}
		return list
	}
	return o
}

// repair repairs and opens the directory, and returns the batches that are gone. The report must name each whose log is left.
func (d *singleCopy) repair() (gone [][]byte) {
	r := must.Get(offline.Repair(d.t.Context(), d.repairOptions(), true))
	must.OK(d.t, d.open())
	teardown.Add(d.t, d.e.Abandon)
	if found := d.e.Recovery(); len(found.Damage)+len(found.Quarantined) > 0 {
		d.t.Errorf("still damaged: %+v", found)
	}
	for p, batches := range d.missing() {
		if l := d.log(p); l != nil && len(outside(d.t, bytes.Join(batches, nil), l.ID(), r.Lost)) > 0 {
			d.t.Errorf("partition %d has lost %d batches, and the report says %v", p, len(batches), r.Lost)
		}
		gone = append(gone, batches...)
	}
	return gone
}

func (d *singleCopy) missing() map[int32][][]byte {
	gone := map[int32][][]byte{}
	for p, want := range d.want {
		var got []byte
		if l := d.log(p); l != nil {
			got = bytes.Join(readAll(d.t, l, l.LogStartOffset()), nil)
		}
		for _, b := range want {
			if !bytes.Contains(got, b) {
				gone[p] = append(gone[p], b)
			}
		}
	}
	return gone
}

// opensWhole returns an error unless the directory opens with all records.
func (d *singleCopy) opensWhole() error {
	if err := d.open(); err != nil {
		return err
	}
	defer d.kill()
	if r := d.e.Recovery(); len(r.Damage) > 0 || len(d.missing()) > 0 {
		return fmt.Errorf("records are missing; the opening reports %v", r.Damage)
	}
	return nil
}

func (d *singleCopy) checkpoint() (path string, tail int64) {
	path, _, _ = checkpointOf(d.t, d.disk, "/data")
	return path, int64(bytes.LastIndex(d.read(path), []byte("<0/0>")))
}

func startsFromTheCopy(t *testing.T, how string, ofCopy bool) error {
	d := newSingleCopy(t).idle()
	d.kill()
	path, at := d.checkpoint()
	if ofCopy {
		path = d.o.path(format.CheckpointCopyName(0))
	}
	d.harm(how, path, at)
	if r := must.Get(offline.Check(d.disk, "/data")); len(r.Problems) != 1 && (!ofCopy || how != "remove") {
		return fmt.Errorf("the check finds %v", r.Problems)
	}
	if err := d.opensWhole(); err != nil {
		return err
	}
	if r := must.Get(offline.Check(d.disk, "/data")); len(r.Problems) > 0 {
		return fmt.Errorf("after a start the check finds %v", r.Problems)
	}
	return nil
}

func TestCheckpointAndCopyRestoreEachOther(t *testing.T) {
	t.Parallel()
	for _, how := range fileHarms {
		if err := errors.Join(startsFromTheCopy(t, how, false), startsFromTheCopy(t, how, true)); err != nil {
			t.Errorf("%s: %v", how, err)
		}
	}
}

// TestCopyIsEnoughAfterEveryCrash removes the checkpoint after each crash of the simulation, unless a full disk has left no copy.
func TestCopyIsEnoughAfterEveryCrash(t *testing.T) {
	t.Parallel()
	eachCheckSeed(t, func(t *testing.T, seed uint64) {
		s := newSim(t, seed)
		s.open()
		for range 3 {
			s.armCut(200)
			for i := 0; i < 60 && !s.disk.PowerIsOut() && s.e.Failed() == nil; i++ {
				if s.step(); !s.disk.PowerIsOut() && s.e.Failed() == nil {
					s.observe()
				}
			}
			s.crash()
			s.disarm()
			if _, err := s.disk.Stat(s.o.path(format.CheckpointCopyName(0))); err == nil {
				for _, name := range must.Get(s.disk.ReadDir(s.o.path(format.ShardDir(0)))) {
					if strings.HasPrefix(name, format.CheckpointPrefix) {
						must.OK(t, errors.Join(s.disk.Remove(s.o.path(format.ShardDir(0), name)), s.disk.SyncDir(s.o.path(format.ShardDir(0)))))
					}
				}
			}
			s.open()
			s.disarm()
			s.verify()
		}
		s.e.release()
		s.disk.Kill()
	})
}

func rewriteOverDamage(t *testing.T) error {
	d := newSingleCopy(t).idle()
	path, at := d.checkpoint()
	d.harm("flip", path, at)
	must.OK(t, d.e.shards[0].checkpointer.file.Rewrite())
	d.kill()
	if problems := must.Get(offline.Check(d.disk, "/data")).Problems; len(problems) > 0 {
		return errors.New(problems[0].String())
	}
	return d.opensWhole()
}

func TestRewriteGivesDamageNoValidChecksum(t *testing.T) { must.OK(t, rewriteOverDamage(t)) }

func opensFromStaleCopy(t *testing.T) bool {
	d := newSingleCopy(t)
	second := d.o.path(format.CheckpointCopyName(0))
	stale := d.read(second)
	d.idle().kill()
	must.OK(t, disk.WriteFileAtomic(d.disk, second, stale))
	d.openedByOldRelease()
	path, _ := d.checkpoint()
	d.harm("remove", path, 0)
	for range 2 {
		if d.open() == nil {
			d.e.Abandon()
			return true
		}
	}
	return false
}

func TestCopyThatAnOldReleaseHasLeftIsNotUsed(t *testing.T) {
	if opensFromStaleCopy(t) {
		t.Error("the directory opens")
	}
}

func TestCheckpointWithoutCopyIsRebuiltFromTheSegments(t *testing.T) {
	t.Parallel()
	for _, how := range fileHarms {
		t.Run(how, func(t *testing.T) {
			d := newSingleCopy(t).idle()
			var inFiles []byte
			for _, l := range d.e.Logs() {
				for _, g := range l.Segments() {
					b, _ := disk.ReadFile(d.disk, g.Path, 1<<30) // a short one has no file
					inFiles = append(inFiles, b...)
				}
			}
			d.kill()
			d.openedByOldRelease()
			path, at := d.checkpoint()
			d.harm(how, path, at)
			if err := d.open(); err == nil || !strings.Contains(err.Error(), "millrace log repair --data-dir /data") {
				t.Fatalf("the opening returns %v", err)
			}
			gone := d.repair()
			if slices.ContainsFunc(gone, func(b []byte) bool { return bytes.Contains(inFiles, b) }) {
				t.Error("a batch of an intact segment is lost")
			}
			if how == "flip" && (len(gone) != 1 || d.log(0).AppendedEnd() != 2 || len(d.log(2).aborted.Entries()) != 1) {
				t.Errorf("%d batches are lost, and the aborted transactions are %v", len(gone), d.log(2).aborted.Entries())
			}
		})
	}
}

func TestDamagedLogStartDeletesNoRecords(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]int64{"inside the segment": 3, "at the end": 5} {
		t.Run(name, func(t *testing.T) {
			d := newSingleCopy(t)
			d.write(0, 5, 900)
			must.OK(t, d.log(0).SetLogStart(1))
			d.want[0] = d.want[0][1:]
			d.overwriteWAL()
			id := d.log(0).ID()
			must.OK(t, d.e.shards[0].checkpointer.file.Rewrite())
			d.kill()
			d.openedByOldRelease()
			path, _, _ := checkpointOf(t, d.disk, "/data")
			file := d.read(path)
			frame, head, err := format.ReadFrame(bytes.NewReader(file), format.CheckpointHeadBytes, int64(len(file)))
			must.OK(t, err)
			for _, raw := range must.Get(format.SplitEntries(frame[format.FrameHeadBytes:], head.Count)) {
				if e := must.Get(format.DecodeLogEntry(raw)); e.LogID == id {
					e.Start = start // one bit
					must.OK(t, disk.WriteFileAtomic(d.disk, path, bytes.Replace(file, raw, e.AppendTo(nil)[4:], 1)))
				}
			}
			if d.open() == nil {
				t.Fatal("the checkpoint is not damaged")
			}
			if gone := d.repair(); len(gone) > 0 || d.log(0).LogStartOffset() != 1 {
				t.Errorf("%d batches are lost, and the log starts at %d", len(gone), d.log(0).LogStartOffset())
			}
		})
	}
}

func TestSegmentsWithStubsAreRebuilt(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 2)
	r.write(12 << 20)
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	r.crash()
	must.OK(t, must.Get(Open(r.o)).Close(t.Context())) // the first frame has all entries now
	path, _, _ := checkpointOf(t, r.disk, "/data")
	must.OK(t, errors.Join(r.disk.Rot(path, format.CheckpointHeadBytes+20, 0), r.disk.Remove(r.o.path(format.CheckpointCopyName(0)))))
	if done := strings.Join(must.Get(repairDir(t.Context(), r.o, true)).Actions, "\n"); strings.Count(done, "rebuilt the entry") != 2 {
		t.Errorf("the repair has done this:\n%s", done)
	}
	if r.e = must.Get(Open(r.o)); len(r.e.Recovery().Damage) > 0 {
		t.Error(r.e.Recovery().Damage)
	}
	r.check()
}

// damagedWAL has batches of partition 0 in several WAL files, of which the last is a large one.
func damagedWAL(t *testing.T, how string) (d *singleCopy, hit []byte) {
	d = newSingleCopy(t)
	d.write(0, 5, 900)
	must.Get(d.e.shards[0].checkpointer.round(^uint64(0)))
	d.write(0, 30, 900)
	d.write(0, 1, 40<<10)
	d.write(busyLog, 1, 1)
	d.kill()
	path, at := d.inWAL([]byte("<0/17>"))
	switch hit = d.read(path); {
	case strings.HasPrefix(how, "cut"):
		hit = hit[disk.AlignDown(at):]
	case how != "remove":
		hit = d.want[0][17]
	}
	d.harm(how, path, at)
	return d, hit
}

func losesIntactBatches(t *testing.T, how string, starts int) bool {
	d, hit := damagedWAL(t, how)
	for range starts {
		must.OK(t, d.open())
		d.overwriteWAL()
		d.kill()
	}
	return slices.ContainsFunc(d.repair(), func(b []byte) bool { return !bytes.Contains(hit, b) }) || d.log(0).AppendedEnd() != 36
}

func TestDamageInTheWALCostsOnlyItsBatches(t *testing.T) {
	t.Parallel()
	for _, how := range fileHarms {
		for _, starts := range []int{0, 2} {
			t.Run(fmt.Sprintf("%s, %d starts", how, starts), func(t *testing.T) {
				if losesIntactBatches(t, how, starts) {
					t.Error("intact batches are lost")
				}
			})
		}
	}
}

func TestCutCommitKeepsItsFirstBatch(t *testing.T) {
	for _, size := range []int{100, 5000} {
		d := newSingleCopy(t)
		first, _ := testBatch(1, strings.Repeat("f", size), d.o.Now().UnixMilli())
		must.OK(t, d.log(1).AppendAt(0, first, 0))
		d.want[1] = [][]byte{first}
		d.write(0, 1, 900)
		d.kill()
		path, at := d.inWAL([]byte("<0/0>"))
		d.harm("cut", path, at)
		if gone := d.repair(); len(gone) != 1 || d.log(0).AppendedEnd() != 1 {
			t.Errorf("%d batches are lost, and the next offset is %d", len(gone), d.log(0).AppendedEnd())
		}
	}
}

func TestRescueFromTheWALCanBeInterrupted(t *testing.T) {
	t.Parallel()
	for cut, done := uint64(1), false; !done; cut += 2 {
		d, _ := damagedWAL(t, "zero")
		d.disk.CutAfter(cut, nil)
		_, _ = offline.Repair(t.Context(), d.repairOptions(), true) // the power cut fails it
		done = !d.disk.PowerIsOut()
		d.disk.CutAfter(0, nil)
		d.disk.Crash(d.disk.RandomPolicy())
		must.Get(offline.Repair(t.Context(), d.repairOptions(), true))
		d.want[0] = slices.Delete(d.want[0], 17, 18)
		if err := d.opensWhole(); err != nil {
			t.Fatalf("cut at operation %d: %v", cut, err)
		}
	}
}

func TestDamagedMarkerInTheWALIsFoundByItsChecksum(t *testing.T) {
	d := newSingleCopy(t)
	d.abort(0)
	d.write(0, 2, 10)
	d.kill()
	path, at := d.inWAL(d.want[0][1])
	d.harm("flip", path, at+50)
	if gone := d.repair(); len(gone) > 0 || len(d.log(0).aborted.Entries()) != 1 {
		t.Errorf("%d batches are lost, and the aborted transactions are %v", len(gone), d.log(0).aborted.Entries())
	}
}

func TestLogWithADamagedCreateRecordComesBack(t *testing.T) {
	for _, started := range []bool{false, true} {
		d := newSingleCopy(t)
		d.write(3, 20, 900)
		d.kill()
		path, at := d.inWAL((&format.CreatePayload{TopicID: TopicID{1}, Partition: 3, Topic: "t"}).AppendTo(nil))
		if d.harm("flip", path, at); started {
			d.o.Heals = true
			must.OK(t, d.open())
			must.OK(t, d.e.Close(t.Context()))
			must.OK(t, d.open())
			must.Get(d.e.CreateLogs([]LogSpec{{TopicID: TopicID{1}, Partition: 3, Topic: "t"}})) // as the broker does
			must.OK(t, d.e.Close(t.Context()))
		}
		if gone := d.repair(); len(gone) > 0 {
			t.Errorf("started %t: %d batches are lost", started, len(gone))
		}
	}
}

func noticesLostEndOfWAL(t *testing.T, how string) bool {
	d := newSingleCopy(t)
	d.write(0, 2, 9000)
	d.kill()
	path, at := d.inWAL([]byte("<0/1>"))
	if how == "cut" {
		at += format.BlockSize // the commit keeps its header
	}
	d.harm(how, path, at)
	checked := must.Get(offline.Check(d.disk, "/data"))
	must.OK(t, d.open())
	defer d.e.Abandon()
	return len(checked.Problems) > 0 && len(d.e.Recovery().Damage) > 0 && (d.log(0) == nil || d.log(0).Quarantined() != "")
}

func TestLostEndOfTheWALIsNoTornTail(t *testing.T) {
	for _, how := range fileHarms {
		if !noticesLostEndOfWAL(t, how) {
			t.Errorf("%s: acknowledged records are gone without a report", how)
		}
	}
}

func TestRepairDoesNotTruncateWhatMayBeTheLastCopy(t *testing.T) {
	d, _ := damagedWAL(t, "flip")
	o, before := d.repairOptions(), d.disk.EffectHash()
	always := func([16]byte, int32) bool { return true }
	o.Heals, o.Replicated, o.LastCopy = true, always, always
	if _, err := offline.Repair(t.Context(), o, true); !errors.Is(err, offline.ErrLastCopy) || d.disk.EffectHash() != before {
		t.Fatalf("the repair returns %v", err)
	}
	o.LastCopy = nil
	if lost := must.Get(offline.Repair(t.Context(), o, true)).Lost; len(lost) != 1 || !lost[0].Elsewhere || lost[0].From != 17 {
		t.Errorf("a replica loses %v", lost)
	}
}

func TestClustersNodeDeletesDamagedWALFilesWithTheirLastLog(t *testing.T) {
	d, hit := damagedWAL(t, "flip")
	path, at := d.inWAL(hit[:batch.HeaderSize])
	d.harm("flip", path, at+inProducerID) // so that the log is quarantined
	d.o.Heals = true
	for _, replaced := range []bool{false, true} {
		if must.OK(t, d.open()); replaced {
			must.OK(t, d.e.DropLogs([]*Log{d.log(0)}))
		}
		must.OK(t, d.e.Close(t.Context()))
		names := strings.Join(must.Get(d.disk.ReadDir("/data/shard-000")), " ")
		if strings.Contains(names, "held-") == replaced || strings.Contains(names, format.WALDamagedSuffix) == replaced {
			t.Errorf("replaced %t: %s", replaced, names)
		}
	}
	if r := must.Get(offline.Check(d.disk, "/data")); len(r.Problems) > 0 {
		t.Error(r.Problems)
	}
}

func TestUnreadableNotesDoNotPreventAnOpening(t *testing.T) {
	for _, name := range []string{format.UnflushedName, format.RepairedName, format.MetaCopyName, format.SpareName} {
		d := newSingleCopy(t)
		d.write(0, 1, 1)
		d.kill()
		must.OK(t, disk.WriteFileAtomic(d.disk, d.o.path(name), []byte("[]")))
		d.harm("eio", d.o.path(name), 0)
		if err := d.opensWhole(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCheckTellsAnUnfinishedShardFromAnEmptiedOne(t *testing.T) {
	d := newSingleCopy(t)
	d.write(0, 2, 900)
	d.kill()
	problems := func() []offline.Problem { return must.Get(offline.Check(d.disk, "/data")).Problems }
	dir := d.o.path(format.ShardDir(1))
	must.OK(t, disk.MkdirAllDurable(d.disk, dir, disk.DirPerm))
	if p := problems(); len(p) > 0 {
		t.Errorf("an unfinished shard: %v", p)
	}
	must.OK(t, disk.WriteFileAtomic(d.disk, "/data/shard-000/foreign", []byte("gives the repair work")))
	must.Get(repairDir(t.Context(), d.o, true))
	for _, name := range must.Get(d.disk.ReadDir(dir)) {
		must.OK(t, d.disk.Remove(dir+"/"+name))
	}
	must.OK(t, d.disk.Remove(d.o.path(format.CheckpointCopyName(1))))
	if p := fmt.Sprint(problems()); !strings.Contains(p, "there is no checkpoint") {
		t.Errorf("an emptied shard: %s", p)
	}
}
