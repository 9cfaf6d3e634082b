package engine

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testseed"
)

var checkSeeds = flag.Int("check.seeds", 60, "seeds of the checks of simulated directories")

// eachCheckSeed runs f for some seeds, each on a simulation that has worked and crashed a few times.
func eachCheckSeed(t *testing.T, f func(t *testing.T, seed uint64)) {
	for seed := range testseed.Range(t, seedsOf(*checkSeeds)) {
		f(t, seed)
	}
}

// TestCheckAcceptsWhatCrashesLeave: no crash leaves anything that check takes for damage, and check foresees where each log
// will end.
func TestCheckAcceptsWhatCrashesLeave(t *testing.T) {
	t.Parallel()
	eachCheckSeed(t, func(t *testing.T, seed uint64) {
		s := newSim(t, seed)
		s.open()
		for cycle := range 6 {
			if s.rng.IntN(2) == 0 {
				s.armCut(300)
			}
			for range 60 {
				if s.step(); s.disk.PowerIsOut() || s.e.Failed() != nil {
					break
				}
				s.observe()
			}
			if s.rng.IntN(4) == 0 && !s.disk.PowerIsOut() {
				s.close()
			}
			if s.e != nil {
				s.crash()
			}
			s.disarm()
			var r *offline.CheckReport
			// An opening that fails ends in another crash, which may take commits that were readable and not flushed.
			for opened := false; !opened; opened = s.tryOpen() {
				before := s.disk.EffectHash()
				var err error
				if r, err = offline.Check(s.o.FS, s.o.Dir); err != nil {
					t.Fatalf("seed %d, cycle %d: %v", seed, cycle, err)
				}
				for _, p := range r.Problems {
					t.Errorf("seed %d, cycle %d: %v", seed, cycle, p)
				}
				if s.disk.EffectHash() != before {
					t.Errorf("seed %d, cycle %d: check has written", seed, cycle)
				}
			}
			s.disarm()
			found := 0
			for _, l := range r.Logs {
				if e := s.e.Log(l.TopicID, l.Partition); e == nil {
					t.Errorf("seed %d, cycle %d: %s is there and did not come back", seed, cycle, l.Name())
				} else if found++; e.ID() != l.LogID || e.AppendedEnd() != l.End || e.LogStartOffset() != l.Start {
					t.Errorf("seed %d, cycle %d: %s came back with [%d, %d), check said [%d, %d)", seed, cycle, l.Name(), e.LogStartOffset(), e.AppendedEnd(), l.Start, l.End)
				}
			}
			if n := len(s.e.Logs()); n != found {
				t.Errorf("seed %d, cycle %d: %d logs came back, check said %d", seed, cycle, n, found)
			}
			s.verify()
			if t.Failed() {
				break
			}
		}
		s.e.release()
		s.disk.Kill()
	})
}

// TestCheckReadsACopiedDropOnce: a Drop is the last commit of its WAL file, and the power goes when the next file has its header and no
// commit yet. Nobody says that the Drop was flushed, so recovery writes it again, into a third file.
func TestCheckReadsACopiedDropOnce(t *testing.T) {
	s := newSim(t, 1)
	s.open()
	logs, err := s.e.CreateLogs([]LogSpec{{TopicID: TopicID{1}, Topic: "t"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.e.DropLogs(logs); err != nil {
		t.Fatal(err)
	}
	shard := s.e.shards[0]
	if !shard.beginFile(shard.commits.nextLSN, false) {
		t.Fatal("no WAL file is free")
	}
	if _, err := shard.wal.Current().Disk().WriteAt(shard.wal.Current().TakeHeader(), 0); err != nil {
		t.Fatal(err)
	}
	s.e.release()
	s.disk.Kill()
	if s.open(); !supersedesTwoFiles(s.e.shards[0]) {
		t.Fatal("the Drop was not copied: this tests nothing")
	}
	s.e.release()
	s.disk.Kill()
	r, err := offline.Check(s.o.FS, s.o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	if r.Records != 2 {
		t.Errorf("the check has read %d records: not a Create and a Drop", r.Records)
	}
	if len(r.Problems) > 0 || len(r.Logs) > 0 {
		t.Errorf("problems %v, logs %v", r.Problems, r.Logs)
	}
}

// workedSim is a simulation that has worked, crashed, and is down.
func workedSim(t *testing.T, seed uint64) *sim {
	s := newSim(t, seed)
	s.open()
	for range 3 {
		for range 100 {
			s.step()
			s.observe()
		}
		s.crash()
		s.disarm()
		s.open()
		s.verify()
	}
	for range 60 {
		s.step()
		s.observe()
	}
	s.crash()
	s.scarce = false
	s.disk.SetCapacity(1 << 40)
	s.o.onWindow = func(window.ID) {}
	return s
}

// settledSim is a workedSim in which every commit that can be read is durable.
func settledSim(t *testing.T, seed uint64) *sim {
	s := workedSim(t, seed)
	e, err := Open(s.o)
	if err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
	e.release()
	s.disk.Kill()
	return s
}

// batchesOf reads what the logs hold, by log id.
func (s *sim) batchesOf(e *Engine) map[uint64][]byte {
	m := make(map[uint64][]byte)
	s.e = e
	for _, l := range e.Logs() {
		if len(l.Segments()) > 0 || l.tail.Len() > 0 {
			m[l.ID()] = s.content(l)
		}
	}
	e.release()
	s.disk.Kill()
	s.e = nil
	return m
}

// TestRepairEndsEveryDamage: whatever bits rot in whatever files, repair ends with a directory that opens and passes
// the check. As long as the WAL is whole, each log holds what it
// would hold without the damage, up to where it was cut.
func TestRepairEndsEveryDamage(t *testing.T) {
	t.Parallel()
	repaired, lost, started := 0, 0, 0
	for seed := range testseed.Range(t, *checkSeeds) { // all under -short too, because only one in eight cuts a log
		s := workedSim(t, seed)
		wholeWAL, spared := seed%2 == 0, ""
		if wholeWAL {
			spared = "/wal-"
		}
		rotted := s.rot(rand.New(rand.NewPCG(seed, 77)), spared)
		for range seed / 2 % 3 {
			if s.startDamaged() {
				started++
			}
		}
		rep, err := repairDir(context.Background(), s.o, true)
		if err != nil {
			t.Fatalf("seed %d: %v\nrot: %v\nreport: %+v", seed, err, rotted, rep)
		}
		if rep.After != nil {
			repaired++
		}
		lost += len(rep.Lost)
		s.log("rot: %v; before: %v; done: %v; lost %v", rotted, rep.Before.Problems, rep.Actions, rep.Lost)
		e, err := Open(s.o)
		if err != nil {
			t.Fatalf("seed %d: %v\nrot: %v", seed, err, rotted)
		}
		if r := e.Recovery(); len(r.Damage) > 0 || len(r.Quarantined) > 0 {
			t.Fatalf("seed %d: still damaged: %+v\nrot: %v\ndone: %v", seed, r, rotted, rep.Actions)
		}
		cut := make(map[uint64]bool)
		for _, l := range rep.Lost {
			if l.GoesOn {
				continue
			}
			cut[l.LogID] = true
			for _, now := range e.Logs() {
				if now.ID() == l.LogID && now.AppendedEnd() != l.From {
					t.Errorf("seed %d: %v, but it ends at %d", seed, l, now.AppendedEnd())
				}
			}
		}
		got := s.batchesOf(e)
		if !wholeWAL {
			continue
		}
		whole := workedSim(t, seed)
		if e, err = Open(whole.o); err != nil {
			t.Fatal(err)
		}
		for id, want := range whole.batchesOf(e) {
			now, there := got[id]
			want, now = outside(t, want, id, rep.Lost), outside(t, now, id, rep.Lost)
			switch {
			case !there && len(rep.Before.Problems) > 0: // its checkpoint entry, or all of it
			case endsUnproved(rep, id):
			case !bytes.HasPrefix(want, now):
				t.Errorf("seed %d: log %d holds something else than before the damage\nrot: %v\nproblems: %v\ndone: %v", seed, id, rotted, rep.Before.Problems, rep.Actions)
			case len(now) < len(want) && !cut[id]:
				t.Errorf("seed %d: log %d has lost %d of %d bytes, and nobody has said so\nrot: %v\nproblems: %v\ndone: %v", seed, id, len(want)-len(now), len(want), rotted, rep.Before.Problems, rep.Actions)
			}
		}
	}
	t.Logf("%d directories repaired, %d logs cut; %d starts before", repaired, lost, started)
	if testseed.AreFixed() && (repaired == 0 || lost == 0 && !testing.Short()) {
		t.Error("nothing was damaged")
	}
}

// endsUnproved reports whether a repair has cut a log after damage to the checkpoint. The newest state that can be proved may then
// be one that a later truncation took back.
func endsUnproved(rep *offline.RepairReport, id uint64) bool {
	return slices.ContainsFunc(rep.Lost, func(l offline.LostRange) bool { return l.LogID == id && !l.GoesOn }) &&
		slices.ContainsFunc(rep.Before.Problems, func(p offline.Problem) bool { return strings.Contains(p.File, format.CheckpointPrefix) })
}

// startDamaged lets the engine run for a round on what may be damaged, as an operator does who has not looked at the reports. It reports whether
// it opened.
func (s *sim) startDamaged() bool {
	e, err := Open(s.o)
	if err != nil {
		s.disk.Kill()
		return false
	}
	before := len(e.Recovery().Damage) + len(e.Recovery().Quarantined)
	if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
		s.log("round: %v", err)
	}
	e.release()
	s.disk.Kill()
	if e, err = Open(s.o); err != nil {
		s.fatal("opened once, and not again: %v", err)
	}
	if after := len(e.Recovery().Damage) + len(e.Recovery().Quarantined); before > 0 && after == 0 {
		s.fatal("nobody speaks of the damage at the second start")
	}
	e.release()
	s.disk.Kill()
	return true
}

// TestRepairCanBeInterrupted: a power cut in the middle of a repair leaves a directory that another run repairs, and
// costs no record. The run that ends the repair names every loss.
func TestRepairCanBeInterrupted(t *testing.T) {
	t.Parallel()
	interrupted := 0
	eachCheckSeed(t, func(t *testing.T, seed uint64) {
		calm := settledSim(t, seed)
		rotted := calm.rot(rand.New(rand.NewPCG(seed, 78)), "/wal-")
		rep, err := repairDir(context.Background(), calm.o, true)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if rep.After == nil {
			return
		}
		s := settledSim(t, seed)
		s.rot(rand.New(rand.NewPCG(seed, 78)), "/wal-")
		rng := rand.New(rand.NewPCG(seed, 79))
		o := repairOptions(s.o)
		o.KeepLosses = true // as the command does until it has printed them
		segments, revived := s.segmentFiles(), false
		for i := range 4 {
			s.disk.CutAfter(uint64(1+rng.IntN(40<<i)), func(simdisk.Op) {})
			run, err := offline.Repair(context.Background(), o, true)
			if !s.disk.PowerIsOut() {
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				break
			}
			interrupted++
			s.disk.Crash(s.disk.RandomPolicy())
			if i == 0 && (run == nil || len(run.Actions) == 0) {
				revived = slices.ContainsFunc(s.segmentFiles(), func(name string) bool { return !slices.Contains(segments, name) })
			}
		}
		s.disk.CutAfter(0, nil)
		again, err := repairDir(context.Background(), s.o, true)
		if err != nil {
			t.Fatalf("seed %d: %v\nrot: %v\nbefore: %v\ndone: %v", seed, err, rotted, again.Before.Problems, again.Actions)
		}
		contents := func(s *sim) map[uint64][]byte {
			e, err := Open(s.o)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			return s.batchesOf(e)
		}
		got := contents(s)
		for _, l := range rep.Lost {
			sameEnd := func(m offline.LostRange) bool { return m.LogID == l.LogID && !m.GoesOn }
			if !l.GoesOn && !slices.ContainsFunc(again.Lost, sameEnd) {
				t.Errorf("seed %d: the last run names %v, and not this: %v", seed, again.Lost, l)
			}
		}
		for id, want := range contents(calm) {
			unnamed := outside(t, got[id], id, again.Lost)
			if hidesLoss(t, unnamed, id, rep.Lost) {
				t.Errorf("seed %d: the last run names %v, and one that is not interrupted %v", seed, again.Lost, rep.Lost)
			}
			// A power cut before the repair's first step can bring back a segment that the broker had deleted. Without a checkpoint
			// nothing tells it from its successor, so the repair can only name the end that it has not proved.
			if revived && endsUnproved(&offline.RepairReport{Before: rep.Before, Lost: again.Lost}, id) {
				continue
			}
			// A power cut changes what is left of records that were deleted or taken back, but must spare all others. It can also take
			// an unflushed file that proved a gap between offsets. The repair then names that gap as a possible loss.
			if !bytes.Equal(got[id], want) && !bytes.Equal(unnamed, want) && (!endsUnproved(rep, id) || lacksLive(t, got[id], want, contents(settledSim(t, seed))[id])) {
				t.Errorf("seed %d: log %d has %d bytes, %d when nobody interrupts\nrot: %v\nproblems: %v\ndone: %v", seed, id, len(got[id]), len(want), rotted, rep.Before.Problems, rep.Actions)
			}
		}
	})
	t.Logf("interrupted %d times", interrupted)
	if testseed.AreFixed() && interrupted == 0 {
		t.Error("never interrupted")
	}
}

// segmentFiles returns the paths of the files in the folders of all logs.
func (s *sim) segmentFiles() (paths []string) {
	logs := s.o.Dir + "/" + format.LogsName
	for _, dir := range must.Get(s.disk.ReadDir(logs)) {
		for _, name := range must.Get(s.disk.ReadDir(logs + "/" + dir)) {
			paths = append(paths, dir+"/"+name)
		}
	}
	return paths
}

// hidesLoss reports whether some batches of a log have an empty one that stands for lost offsets.
func hidesLoss(t *testing.T, batches []byte, id uint64, lost []offline.LostRange) bool {
	for len(batches) > 0 {
		h := must.Get(batch.ParseHeader(batches))
		if h.NumRecords == 0 && len(outside(t, batches[:h.Size()], id, lost)) == 0 {
			return true
		}
		batches = batches[h.Size():]
	}
	return false
}

// lacksLive reports whether got lacks a batch of want that the undamaged log has too.
func lacksLive(t *testing.T, got, want, undamaged []byte) bool {
	for len(want) > 0 {
		n, err := batch.PeekSize(want)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(undamaged, want[:n]) && !bytes.Contains(got, want[:n]) {
			return true
		}
		want = want[n:]
	}
	return false
}

// rot flips some bits of some files, not of those that have spared in their path, and never in the copy of meta: with a checkpoint's head gone as
// well, nobody knows which directory this is.
func (s *sim) rot(rng *rand.Rand, spared string) (where []string) {
	var files []string
	var walk func(dir string)
	walk = func(dir string) {
		names, err := s.disk.ReadDir(dir)
		if err != nil {
			s.t.Fatal(err)
		}
		for _, name := range names {
			path := dir + "/" + name
			if info, err := s.disk.Stat(path); err == nil && info.IsDir {
				walk(path)
			} else if err == nil && info.Size > 0 && name != format.MetaCopyName && (spared == "" || !strings.Contains(s.nameInWAL(path), spared)) {
				files = append(files, path)
			}
		}
	}
	walk(s.o.Dir)
	for range 1 + rng.IntN(4) {
		path := files[rng.IntN(len(files))]
		info, err := s.disk.Stat(path)
		if err != nil {
			s.t.Fatal(err)
		}
		at := rng.Int64N(info.Size)
		if rng.IntN(2) == 0 {
			at = rng.Int64N(min(info.Size, 16<<10)) // where more is used
		}
		if err := s.disk.Rot(path, at, rng.IntN(8)); err != nil {
			s.t.Fatal(err)
		}
		where = append(where, fmt.Sprintf("%s:%d", path, at))
	}
	return where
}
