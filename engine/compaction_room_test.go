package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/internal/compact"
	"millrace/internal/testkit/testseed"
)

// values returns a batch of about 10 KB for each key.
func values(keys ...string) (batches [][]byte) {
	for _, key := range keys {
		batches = append(batches, one(0, key, strings.Repeat("x", 10_000)))
	}
	return batches
}

// rewrites returns so many such batches of one key.
func rewrites(key string, n int) [][]byte { return values(slices.Repeat([]string{key}, n)...) }

// leave gives the disk a reserve and so many free bytes.
func (s *compactionSim) leave(t *testing.T, reserve, free int64) {
	s.disk.SetCapacity(1 << 30)
	leave(t, s.e, free)
	s.e.o.DiskReserveBytes = reserve
	s.e.checkSpace()
}

// compactInSteps lets compaction and the checkpoints that free its old files take turns.
func (s *compactionSim) compactInSteps(steps int) {
	for range steps {
		s.e.Compact()
		s.round()
		s.e.checkSpace()
		s.clock = s.clock.Add(compact.FlushWait)
	}
}

func TestCompactionNeedsOnlyTheRoomOfWhatSurvives(t *testing.T) {
	const reserve = 400 << 10
	for name, c := range map[string]struct {
		free   int64
		sealed bool
	}{
		"less room than the segment":            {reserve + 50<<10, true},
		"an active segment above the free room": {reserve + 50<<10, false},
		"producers are refused":                 {reserve - 1, false},
		"consumer groups are refused":           {reserve / 4, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCompactionSim(t, 1)
			if s.fill(rewrites("a", 80)); c.sealed {
				s.seal()
				s.round()
			}
			s.leave(t, reserve, c.free)
			s.compactInSteps(2)
			if got := s.offsets(); !slices.Equal(got, []int64{79}) || s.e.DiskFull() {
				t.Errorf("%d records are left, and the disk is full: %v", len(got), s.e.DiskFull())
			}
		})
	}
}

func TestAFullDiskLowersTheDirtyRatio(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.MinCleanableRatio = 0.9
	s.fill(values("a", "b", "c"), nil)
	s.compactInSteps(1)
	s.fill(rewrites("d", 8), nil)
	if s.compactInSteps(1); len(s.offsets()) != 11 {
		t.Fatal("the log was due: this tests nothing")
	}
	s.leave(t, 400<<10, 399<<10)
	if s.compactInSteps(1); len(s.offsets()) != 4 {
		t.Errorf("the records %v are left", s.offsets())
	}
}

func TestCompactionJoinsOnlyWhatFits(t *testing.T) {
	s := newCompactionSim(t, 1)
	var all [][][]byte
	for i := range 8 {
		all = append(all, rewrites(fmt.Sprint(i), 4))
	}
	s.fill(append(all, nil)...)
	s.leave(t, 64<<10, 32<<10+25_000)
	warnings := s.warnings()
	s.compactInSteps(4)
	if got := s.offsets(); len(got) != 8 || slices.ContainsFunc(*warnings, func(w string) bool { return strings.Contains(w, "compaction") }) {
		t.Errorf("the records %v are left, with the warnings %q", got, *warnings)
	}
}

// TestCompactionSkipsASegmentUntilThereIsRoom: the skipped segment has a value that a later tombstone deletes. The tombstone must outlast it.
func TestCompactionSkipsASegmentUntilThereIsRoom(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.DeleteRetentionMillis = 0
	s.fill(values("gone", "a", "b", "c", "d", "e", "f", "g", "h", "i"), append(rewrites("z", 30), one(0, "gone", "")), nil)
	s.leave(t, 64<<10, 32<<10+30_000)
	s.compactInSteps(1)
	if got := s.offsets(); len(got) != 12 || got[0] != 0 || s.cleanUpTo().Offset != 0 {
		t.Fatalf("after the first step the records %v are left, and the log is clean up to %d", got, s.cleanUpTo().Offset)
	}
	s.restart()
	s.leave(t, 64<<10, 32<<10+30_000)
	s.compactInSteps(1)
	if s.c.Step() {
		t.Error("the log is read again although nothing has changed")
	}
	s.clock = s.clock.Add(time.Minute)
	if b := s.e.Stats().Compaction; b.LackingRoom != 1 || b.Delay < time.Minute {
		t.Errorf("the backlog of a log that waits is %+v", b)
	}
	for _, h := range s.headersBelow(41) {
		if _, ok := h.DeleteHorizon(); ok {
			t.Errorf("the batch at %d has a delete horizon while its key still has a value", h.BaseOffset)
		}
	}
	s.leave(t, 64<<10, 32<<10+200_000)
	s.compactInSteps(1)
	if got := s.offsets(); len(got) != 11 || got[0] != 1 || s.cleanUpTo().Offset != 41 {
		t.Errorf("with room the records %v are left, and the log is clean up to %d", got, s.cleanUpTo().Offset)
	}
}

// TestASkippedValueGoesWhenTheMapReachesItsKey: a key has a value at 0, another at 10 and a tombstone at 31. The first pass skips the
// value at 0 and removes that at 10. The map of the second ends before the tombstone.
func TestASkippedValueGoesWhenTheMapReachesItsKey(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.scarce, s.cfg.DeleteRetentionMillis = true, 0
	later := [][]byte{one(0, "gone", "2")}
	for i := range 20 {
		later = append(later, one(0, fmt.Sprint(i), "1"))
	}
	s.fill(values("gone", "a", "b", "c", "d", "e", "f", "g", "h", "i"), append(later, one(0, "gone", "")), nil)
	pass := func(cleanUpTo int64, want ...int64) {
		t.Helper()
		s.c.Step()
		s.round()
		s.clock = s.clock.Add(time.Minute)
		got := slices.DeleteFunc(s.offsets(), func(offset int64) bool { return string(s.all[offset].key) != "gone" })
		if !slices.Equal(got, want) || s.cleanUpTo().Offset != cleanUpTo {
			t.Fatalf("the key has the records %v, and the log is clean up to %d", got, s.cleanUpTo().Offset)
		}
		s.verify()
	}
	s.leave(t, 64<<10, 32<<10+30_000)
	pass(0, 0, 31)
	s.leave(t, 64<<10, 1<<20)
	s.keys = 16 // of which 14 are used
	pass(15, 0, 31)
	pass(29, 0, 31)
	pass(32, 31)
}

func TestTheBacklogOfCompactionEnds(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *compactionSim){
		"with room":           func(t *testing.T, s *compactionSim) { s.leave(t, 64<<10, 1<<20) },
		"with another policy": func(_ *testing.T, s *compactionSim) { s.l.SetConfig(LogConfig{Delete: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newCompactionSim(t, 1)
			s.fill(values("a", "a", "b", "c", "d", "e", "f", "g"), nil)
			s.leave(t, 64<<10, 32<<10+30_000)
			if s.compactInSteps(1); s.e.Stats().Compaction.LackingRoom != 1 {
				t.Fatal("the log does not wait: this tests nothing")
			}
			end(t, s)
			if s.compactInSteps(1); s.e.Stats().Compaction != (compact.Backlog{}) {
				t.Errorf("the backlog is %+v", s.e.Stats().Compaction)
			}
		})
	}
}

// scarceLog has a random room at each look.
type scarceLog struct {
	compact.Log
	s *compactionSim
}

func (l scarceLog) Room() int64 { return l.s.rng.Int64N(l.s.cfg.SegmentBytes / 2) }

func TestCompactionWithLittleRoomKeepsTheNewestOfEachKey(t *testing.T) {
	t.Parallel()
	skips := 0
	for seed := range testseed.Range(t, 12) {
		s := newCompactionSim(t, seed)
		s.scarce = true
		o := s.e.cleanerOptions()
		o.Logs = func() []compact.Log { return []compact.Log{scarceLog{compactedLog{s.l}, s}} }
		o.Cleanable, o.LastRoom, o.Warn = nil, nil, func(string, ...any) { skips++ }
		s.c = compact.New(o).NewWorker(nil)
		for range 15 {
			for range 1 + s.rng.IntN(30) {
				s.append()
			}
			s.pump()
			s.evict()
			s.clock = s.clock.Add(time.Duration(s.rng.IntN(100)) * time.Second)
			s.compact()
			s.verify()
		}
		s.e.release()
	}
	if testseed.AreFixed() && skips == 0 {
		t.Error("no segment was skipped: this tests nothing")
	}
}
