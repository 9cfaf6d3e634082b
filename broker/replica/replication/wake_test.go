package replication

import (
	"testing"
	"time"

	"millrace/engine"
	"millrace/internal/testkit/eventually"
)

// pass gives the frames that one end of a link has now to the other end, and counts them by type.
func (s *sim) pass(from machine, to func(time.Time, byte, []byte, []byte) error, frames map[byte]int) {
	s.t.Helper()
	for f, _ := from.Next(s.now); f != nil; f, _ = from.Next(s.now) {
		frames[f.Type]++
		p := s.packet(f)
		if err := to(s.now, p.kind, p.head, p.bulk); err != nil {
			s.fatal("%v", err)
		}
	}
}

// TestASteadyStreamWakesNoWriter: the threads that append and commit write the frames themselves, the writers keep their
// timers, and runs carry the high watermark.
func TestASteadyStreamWakesNoWriter(t *testing.T) {
	const records = 50
	s := newSim(t, 20, 2, 1, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	p, follower := s.replicaOf(0, key(0)), s.replicaOf(1, key(0))
	mustAppend(t, p, 1, 100)
	s.settle()
	l, frames, asleep := s.link(0, 1, true), map[byte]int{}, 0
	for i := range int64(records) {
		s.now = s.now.Add(time.Millisecond)
		mustAppend(t, p, 1, 100)
		s.pass(l.s, l.r.OnFrame, frames)
		eventually.True(t, "the record is committed", func() bool {
			s.pass(l.r, l.s.OnFrame, frames)
			return p.announced(i + 2)
		})
		s.pass(l.s, l.r.OnFrame, frames)
		// The next frame would wake a receiver that sleeps without a timer, the next acknowledgement such a sender.
		if l.r.inbox.asleep.Load() == sleepDeep || l.s.inbox.asleep.Load() == sleepDeep {
			asleep++
		}
	}
	if asleep > 2 || frames[frameToFollower] > 1 || frames[frameRuns] != records {
		t.Errorf("for %d records a writer slept without a timer %d times; frames by type: %v", records, asleep, frames)
	}
	s.until("the follower knows the last high watermark", func() bool { return follower.HighWatermark() == records+1 })
	s.now = s.now.Add(time.Second)
	for _, m := range []machine{l.s, l.r} {
		s.pass(m, func(time.Time, byte, []byte, []byte) error { return nil }, frames)
	}
	s.now = s.now.Add(time.Second)
	for _, m := range []machine{l.s, l.r} {
		if _, again := m.Next(s.now); !again.IsZero() {
			t.Errorf("an idle %T keeps its timer", m)
		}
	}
}

// TestAFrameWakesEachShardOnce, after its last run: all its batches for a shard are in one commit.
func TestAFrameWakesEachShardOnce(t *testing.T) {
	t.Parallel()
	const partitions, shards = 8, 2
	s := newSim(t, 21, 2, partitions, smallEngine(), engine.LogConfig{}, 1, shards)
	for k := range partitions {
		s.lead(key(k), 0)
		mustAppend(t, s.replicaOf(0, key(k)), 1, 100)
	}
	s.settle()
	l, follower := s.link(0, 1, true), s.nodes[1]
	commits := func() (n uint64) {
		for _, st := range follower.e.Stats().Shards {
			n += st.Commits
		}
		return n
	}
	for _, p := range follower.parts {
		p.setRefuse(func() error {
			time.Sleep(time.Millisecond) // a slow append: a driver that was woken would commit meanwhile
			return nil
		})
	}
	fewest := uint64(partitions)
	for round := range int64(5) { // a shard may also write a Mark, or be awake already
		for _, p := range s.nodes[0].parts {
			mustAppend(t, p, 1, 100)
		}
		before := commits()
		s.pass(l.s, l.r.OnFrame, map[byte]int{})
		for _, p := range follower.parts {
			eventually.True(t, "the record is stored", func() bool { return p.log.AckEnd() == round+2 })
		}
		fewest = min(fewest, commits()-before)
	}
	if fewest != shards {
		t.Errorf("a frame for %d shards took %d commits", shards, fewest)
	}
}
