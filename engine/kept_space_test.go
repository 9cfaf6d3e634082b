package engine

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// withoutHoles makes the rig's filesystem one that cannot punch holes.
func (r *keptRig) withoutHoles() {
	r.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Punch {
			return simdisk.Fault{Err: syscall.EOPNOTSUPP}
		}
		return simdisk.Fault{}
	})
}

// minute lets a minute pass, in which the reclaimer does all that it can.
func (r *keptRig) minute() {
	for range 20 {
		r.clock = r.clock.Add(3 * time.Second)
		r.work()
		for r.e.reclaimers.puncher.step() || r.e.reclaimers.moveOut.step() {
			r.work()
		}
	}
}

// retain applies retention, and forgets what that has deleted.
func (r *keptRig) retain() {
	for _, l := range r.e.Logs() {
		l.SetHighWatermarkHint(l.AppendedEnd())
	}
	r.e.ApplyRetention()
	r.forgetDeleted()
}

func (r *keptRig) forgetDeleted() {
	for _, l := range r.e.Logs() {
		maps.DeleteFunc(r.want[l.Partition()], func(offset int64, _ []byte) bool { return offset < l.LogStartOffset() })
	}
}

// checkAfterCrash cuts the power, and holds that the directory has no damage and all records.
func (r *keptRig) checkAfterCrash() {
	r.t.Helper()
	r.disk.SetCapacity(512 << 20) // the cut brings back deleted files
	r.crash()
	if report := must.Get(offline.Check(r.disk, r.o.Dir)); len(report.Problems) > 0 {
		r.t.Fatalf("the check finds %v", report.Problems)
	}
	r.open()
	r.wantNoDamage()
	r.check()
}

func (r *keptRig) recordWarnings() *[]string {
	warnings := new([]string)
	r.e.o.Warn = func(text string, args ...any) { *warnings = append(*warnings, fmt.Sprintf(text, args...)) }
	return warnings
}

func TestADeletionFreesItsSpaceWithinAMinute(t *testing.T) {
	t.Parallel()
	deletions := map[string]func(*keptRig, *Log){
		"drop": func(r *keptRig, l *Log) { r.drop(int(l.Partition())) },
		"trim": func(r *keptRig, l *Log) { must.OK(r.t, l.SetLogStart(l.AppendedEnd())); r.forgetDeleted() },
		"lower retention": func(r *keptRig, l *Log) {
			l.SetConfig(LogConfig{Delete: true, RetentionBytes: 0, RetentionMillis: -1})
			r.retain()
		},
	}
	for name, deletion := range deletions {
		for _, disk := range []string{"with room", "without a free byte", "without holes", "as XFS with room", "as XFS without a free byte"} {
			t.Run(name+" "+disk, func(t *testing.T) {
				r := newKeptRig(t, 4)
				for _, l := range r.e.Logs() {
					l.SetConfig(LogConfig{Delete: true, RetentionBytes: -1, RetentionMillis: -1})
				}
				r.write(12 << 20)
				doomed := r.e.Logs()[:2]
				switch disk {
				case "without holes":
					r.withoutHoles()
					doomed = r.e.Logs()[:3]
				case "as XFS with room":
					r.e.reclaimers.puncher.shortest = holeBytesMinXFS
					r.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
						if op.Kind == simdisk.Punch && op.Len < holeBytesMinXFS {
							t.Errorf("a short hole: %+v", op)
						}
						return simdisk.Fault{}
					})
				case "as XFS without a free byte":
					r.e.reclaimers.puncher.shortest = holeBytesMinXFS
					fallthrough
				case "without a free byte":
					r.disk.SetCapacity(512<<20 - r.e.FreeBytes())
				}
				free, bytes, copied := r.e.FreeBytes(), int64(0), r.stats().SegmentBytes
				for _, l := range doomed {
					bytes += l.SizeBytes()
					deletion(r, l)
				}
				r.minute()
				if freed := r.e.FreeBytes() - free; freed < bytes*3/4 {
					t.Errorf("%d of %d bytes were freed: %+v", freed, bytes, r.stats())
				}
				if disk == "with room" && r.stats().SegmentBytes > copied+1<<20 {
					t.Errorf("%d bytes were copied", r.stats().SegmentBytes-copied)
				}
				r.checkAfterCrash()
			})
		}
	}
}

// Retention of a short and a long topic leaves every file in use. The clock stands still, so no waiting time can end.
func TestDeadBytesAreBoundedAtAnyRate(t *testing.T) {
	t.Parallel()
	for _, holes := range []bool{true, false} {
		r := newKeptRig(t, 8)
		if r.disk.SetCapacity(160 << 20); !holes {
			r.withoutHoles()
		}
		for _, l := range r.e.Logs()[1:] {
			l.SetConfig(LogConfig{SegmentBytes: 256 << 10, Delete: true, RetentionBytes: 128 << 10, RetentionMillis: -1})
		}
		kept := false
		for range 24 {
			r.write(2 << 20)
			r.retain()
			for r.work(); r.e.reclaimers.puncher.step() || r.e.reclaimers.moveOut.step(); {
				r.work()
			}
			s := r.stats()
			if kept = kept || s.KeptBytes > 4<<20; s.KeptBytes-s.KeptLiveBytes > s.KeptLiveBytes+(160<<20)/16 {
				t.Fatalf("holes %v: %d bytes are kept, %d of them live", holes, s.KeptBytes, s.KeptLiveBytes)
			}
		}
		if !kept {
			t.Errorf("holes %v: hardly anything was kept", holes)
		}
		r.checkAfterCrash()
	}
}

// The segments of one topic expire soon after each other, and their files with them.
func TestOrdinaryRetentionPunchesNothing(t *testing.T) {
	r := newKeptRig(t, 4)
	for _, l := range r.e.Logs() {
		l.SetConfig(LogConfig{SegmentBytes: 1 << 20, Delete: true, RetentionBytes: 1 << 20, RetentionMillis: -1})
	}
	for range 8 {
		r.write(3 << 20)
		r.retain()
	}
	r.minute()
	if n := r.disk.Stats().Ops[simdisk.Punch]; n > 0 || r.e.Logs()[0].LogStartOffset() == 0 {
		t.Errorf("%d holes were punched, and the log starts at %d", n, r.e.Logs()[0].LogStartOffset())
	}
}

func TestAFileWithASecondNameGetsNoHoles(t *testing.T) {
	r := newKeptRig(t, 2)
	r.write(8 << 20)
	r.minute()
	path := r.e.shards[0].kept.files.Path(r.firstStub(r.e.Logs()[0]).Kept.File)
	must.OK(t, r.disk.Link(path, "/backup"))
	before := must.Get(disk.ReadFile(r.disk, "/backup", 1<<20))
	r.drop(1)
	r.minute()
	if string(before) != string(must.Get(disk.ReadFile(r.disk, "/backup", 1<<20))) || r.disk.Stats().Ops[simdisk.Punch] == 0 {
		t.Errorf("the backup has changed, or nothing was punched: %d holes", r.disk.Stats().Ops[simdisk.Punch])
	}
}

// problemsAfterACut truncates a log, lets another one's deletion punch the files, and returns what a check finds after a power cut.
func problemsAfterACut(t *testing.T) []offline.Problem {
	r := newKeptRig(t, 2, func(o *Options) { o.Keep.purgeTime = time.Hour }) // a purge would write a new checkpoint
	r.write(8 << 20)
	r.minute()
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	l := r.e.Logs()[0]
	must.OK(t, l.Truncate(l.AppendedEnd()-100, 0))
	r.drop(1)
	r.minute()
	r.crash()
	defer r.open()
	return must.Get(offline.Check(r.disk, r.o.Dir)).Problems
}

func TestBatchesBehindACutStayWhileTheCheckpointHasThem(t *testing.T) {
	if problems := problemsAfterACut(t); len(problems) > 0 {
		t.Error(problems)
	}
}

// recordsBehindACut truncates a log after a move-out has copied its segment, and before the copy takes the segment's place. It
// returns how many of the removed records the log's segments have afterwards.
func recordsBehindACut(t *testing.T) int64 {
	r := newKeptRig(t, 2)
	r.write(8 << 20)
	r.minute()
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	l := r.e.Logs()[0]
	all := l.stable.View().Segments
	g := all[len(all)-1]
	old := must.Get(sealForCopy(l, g.Segment))
	reader := must.Get(g.Open())
	w := must.Get(l.stable.NewBuilder([]segments.Info{old}, disk.AlignedAlloc(1<<20), window.MoveOut))
	must.OK(t, errors.Join(w.Copy(reader, 0, r.e.refusal), w.Finish(old.Next, 0)))
	reader.Close()
	end := old.Next - 10
	must.OK(t, l.Truncate(end, 0))
	r.work()
	if swapCopy(l, old, w) != nil {
		w.Discard()
	}
	all = l.stable.View().Segments
	return all[len(all)-1].Next - end
}

func TestAMoveOutDoesNotUndoACut(t *testing.T) {
	if n := recordsBehindACut(t); n != 0 {
		t.Errorf("%d records are back", n)
	}
}

func TestAnUnreadableBlockKeepsOnlyItsOwnEra(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 2, func(o *Options) { o.Keep.eraBytes = 4 << 20 })
	r.write(20 << 20)
	r.minute()
	bad := r.firstStub(r.e.Logs()[0]).Kept
	r.crash()
	r.o.Keep.BatchBytes = 0
	r.open()
	r.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Read && strings.HasSuffix(op.Path, fmt.Sprintf("%06d", bad.File)+".kept") || op.Kind == simdisk.Read && strings.HasSuffix(op.Path, format.KeptFile(bad.File)) {
			if op.Off <= bad.Pos && bad.Pos < op.Off+int64(op.Len) {
				return simdisk.Fault{Err: syscall.EIO}
			}
		}
		return simdisk.Fault{}
	})
	warnings := r.recordWarnings()
	r.minute()
	if kept := r.stats().KeptBytes; kept == 0 || kept > 4<<20 || len(*warnings) != 1 || !strings.Contains((*warnings)[0], "log check") {
		t.Errorf("%d bytes are kept, after the warnings %q", kept, *warnings)
	}
	r.drop(0)
	if r.minute(); r.stats().KeptBytes != 0 {
		t.Errorf("%d bytes are kept without the damaged log", r.stats().KeptBytes)
	}
}

func TestAQuarantinedLogKeepsOnlyItsOwnBatches(t *testing.T) {
	t.Parallel()
	t.Run("with any holes", func(t *testing.T) { quarantinedLogKeepsOnlyItsOwnBatches(t, 0) })
	t.Run("with long holes", func(t *testing.T) { quarantinedLogKeepsOnlyItsOwnBatches(t, 1<<20) })
}

func quarantinedLogKeepsOnlyItsOwnBatches(t *testing.T, shortestHole int64) {
	r := newKeptRig(t, 4, func(o *Options) { o.Keep.eraBytes = 4 << 20 })
	r.write(20 << 20)
	r.minute()
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	lost := r.e.Logs()[0].Segments()[0].Path
	r.crash()
	must.OK(t, r.disk.Rename(lost, "/away"))
	must.OK(t, errors.Join(r.disk.SyncDir("/"), r.disk.SyncDir(lost[:strings.LastIndex(lost, "/")])))
	r.open()
	r.e.reclaimers.puncher.shortest = shortestHole
	free := r.e.FreeBytes()
	r.drop(1, 2, 3)
	if r.minute(); r.e.Logs()[0].Quarantined() == "" || r.e.FreeBytes()-free < 15<<20*3/4 {
		t.Errorf("%d bytes were freed beside a log that is quarantined for %q", r.e.FreeBytes()-free, r.e.Logs()[0].Quarantined())
	}
	must.OK(t, r.disk.Rename("/away", lost))
	must.OK(t, errors.Join(r.disk.SyncDir("/"), r.disk.SyncDir(lost[:strings.LastIndex(lost, "/")])))
	r.checkAfterCrash()
}

// Half of a move-out frees nothing, and takes the last of the room.
func TestAMoveOutBeginsOnlyWithRoomForItsEra(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 8)
	r.write(12 << 20)
	r.minute()
	r.withoutHoles()
	r.drop(0, 1, 2, 3)
	r.disk.SetCapacity(512<<20 - r.e.FreeBytes() + 3<<20)
	warnings := r.recordWarnings()
	r.minute()
	r.minute()
	needs := strings.Count(strings.Join(*warnings, "\n"), "copying their records needs")
	if r.e.FreeBytes() < 3<<20 || needs > 1 || needs == 0 && r.stats().KeptBytes > 0 {
		t.Errorf("%d bytes are free and %d kept, after the warnings %q", r.e.FreeBytes(), r.stats().KeptBytes, *warnings)
	}
	r.checkAfterCrash()
}

func TestCheckReadsKeptFilesInLongStretches(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 20)
	r.write(24 << 20)
	r.minute()
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	r.crash()
	reads, bytes := 0, 0
	r.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Read && strings.Contains(op.Path, "kept") {
			reads, bytes = reads+1, bytes+op.Len
		}
		return simdisk.Fault{}
	})
	if report := must.Get(offline.Check(r.disk, r.o.Dir)); len(report.Problems) > 0 || report.Bytes < 24<<20 || bytes < 16<<20 || bytes/reads < 256<<10 {
		t.Errorf("%d reads have taken %d bytes of kept files; the check has counted %d bytes, and found %v", reads, bytes, report.Bytes, report.Problems)
	}
	r.open()
}

func TestADeletionFreesItsSpaceAfterARestart(t *testing.T) {
	t.Parallel()
	for _, checkpoint := range []bool{true, false} {
		r := newKeptRig(t, 4)
		r.write(12 << 20)
		r.minute()
		must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
		kept, l := r.stats().KeptBytes, r.e.Logs()[0]
		must.OK(t, l.SetLogStart(l.AppendedEnd()))
		if r.forgetDeleted(); checkpoint {
			must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
		}
		r.crash()
		r.open()
		if r.minute(); r.stats().KeptBytes > kept-kept/6 {
			t.Errorf("checkpoint %v: %d of %d bytes are still kept", checkpoint, r.stats().KeptBytes, kept)
		}
		r.checkAfterCrash()
	}
}

func TestARestartAloneMovesNoEraOut(t *testing.T) {
	r := newKeptRig(t, 4)
	r.withoutHoles()
	r.write(12 << 20)
	r.minute()
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	r.crash()
	r.open()
	r.withoutHoles()
	before := r.e.shards[0].kept.space().live
	r.minute()
	if x := r.e.shards[0].kept.space(); x.live != before || (x.bytes-x.live)*deadShare < x.bytes {
		t.Errorf("of %d live bytes %d are left, in files of %d bytes of which 1/%d should be padding", before, x.live, x.bytes, deadShare)
	}
}

func TestARestartAlonePunchesNoHoleForEachCommit(t *testing.T) {
	r := newKeptRig(t, 4)
	r.write(12 << 20)
	r.minute()
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	r.crash()
	r.open()
	r.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Punch && op.Len <= format.BlockSize {
			t.Fatalf("a hole of one block: %+v", op)
		}
		return simdisk.Fault{}
	})
	r.minute()
	if p := &r.e.reclaimers.puncher; !p.guesses {
		t.Errorf("the opening has caused no pass: %+v", p)
	}
}
