package engine

import (
	"slices"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/internal/compact"
	"millrace/internal/testkit/must"
)

// TestAgeSurvivesRestartsAndMoves: a value and its tombstone arrive, and 50 minutes later something happens to them. A limit of an hour
// must still count from the arrival.
func TestAgeSurvivesRestartsAndMoves(t *testing.T) {
	produce := func(s *compactionSim, batches [][]byte) {
		for _, b := range batches {
			s.putRaw(b)
		}
		s.flush()
		s.clock = s.clock.Add(50 * time.Minute)
	}
	copied := func(add func(l *Log, b []byte) error) func(*compactionSim, [][]byte) {
		return func(s *compactionSim, batches [][]byte) {
			s.clock = s.clock.Add(50 * time.Minute)
			batch.SetBaseOffset(batches[1], 1)
			must.OK(s.t, add(s.l, slices.Concat(batches...)))
			s.flush()
		}
	}
	replicate := copied(func(l *Log, b []byte) error { return l.AppendAt(0, b, 2) })
	for name, history := range map[string]func(*compactionSim, [][]byte){
		"a move out of the ring":  func(s *compactionSim, b [][]byte) { produce(s, b); s.pump() },
		"a clean stop":            func(s *compactionSim, b [][]byte) { produce(s, b); s.pump(); s.kill() },
		"a crash":                 func(s *compactionSim, b [][]byte) { produce(s, b); s.kill() },
		"a crash and a move":      func(s *compactionSim, b [][]byte) { produce(s, b); s.kill(); s.pump() },
		"a new replica":           replicate,
		"a new replica's restart": func(s *compactionSim, b [][]byte) { replicate(s, b); s.pump(); s.kill() },
		"another directory":       copied((*Log).AppendCopy),
	} {
		for setting, limit := range map[string]func(*LogConfig){
			"max.compaction.lag.ms": func(c *LogConfig) { c.MaxCompactionLagMillis, c.MinCleanableRatio = time.Hour.Milliseconds(), 1 },
			"segment.ms":            func(c *LogConfig) { c.SegmentMillis = time.Hour.Milliseconds() },
		} {
			t.Run(name+"/"+setting, func(t *testing.T) {
				s := newCompactionSim(t, 1)
				limit(&s.cfg)
				s.l.SetConfig(s.cfg)
				history(s, [][]byte{one(s.clock.UnixMilli(), "key", "value"), one(s.clock.UnixMilli(), "key", "")})
				for _, want := range [][]int64{{0, 1}, {1}} {
					s.clock = s.clock.Add(9 * time.Minute)
					for range 2 {
						s.e.Compact()
						s.e.StepBackground()
						s.clock = s.clock.Add(compact.FlushWait)
					}
					if got := s.recordsBelow(2); !slices.Equal(got, want) {
						t.Fatalf("the records %v are there, want %v", got, want)
					}
				}
			})
		}
	}
}

func TestOldTimestampsDoNotSplitSegments(t *testing.T) {
	for name, add := range map[string]func(*compactionSim, []byte){
		"produced": (*compactionSim).putRaw,
		"copied": func(s *compactionSim, b []byte) {
			batch.SetBaseOffset(b, s.l.AppendedEnd())
			must.OK(s.t, s.l.AppendAt(s.l.AppendedEnd(), b, s.l.AppendedEnd()+1))
		},
	} {
		s := newCompactionSim(t, 1)
		s.cfg.Delete, s.cfg.Compact = true, false
		s.l.SetConfig(s.cfg)
		for i := range int64(10) {
			add(s, one(1000+i, "key", "value"))
			s.pump()
			s.clock = s.clock.Add(retentionTick)
			s.e.ApplyRetention()
		}
		if got := s.l.Segments(); len(got) != 1 {
			t.Errorf("%s: %d segments", name, len(got))
		}
	}
}
