package replication

import (
	"bytes"
	"testing"
	"time"

	"millrace/engine"
)

// newThrottle is a throttle of so many bytes a second, and a partition that it is for.
func newThrottle(rate int64) (*throttle, *testPartition) {
	return &throttle{rate: func() int64 { return rate }}, &testPartition{throttled: true}
}

func TestAThrottleGivesItsRate(t *testing.T) {
	const rate, run, seconds = 1 << 20, 64 << 10, 20
	limit, p := newThrottle(rate)
	now, sent := time.UnixMilli(1e12), 0
	for range seconds * 1000 {
		now = now.Add(time.Millisecond)
		for limit.take(p, 0, now) == 0 {
			limit.take(p, run, now)
			sent += run
		}
	}
	if sent < (seconds-1)*rate || sent > seconds*rate+rate/10+run {
		t.Errorf("%d bytes in %d s at %d a second", sent, seconds, rate)
	}
}

func TestAThrottleForgetsWhatWasTooMuch(t *testing.T) {
	limit, p := newThrottle(1000)
	now := time.UnixMilli(1e12)
	if wait := limit.take(p, 5100, now); wait != 5*time.Second {
		t.Errorf("5100 bytes at 1000 a second are followed by a pause of %v", wait)
	}
	if wait := limit.take(p, 1<<30, now); wait != throttleDebt {
		t.Errorf("a gigabyte is followed by a pause of %v", wait)
	}
	if wait := limit.take(p, 0, now.Add(throttleDebt)); wait != 0 {
		t.Errorf("after that it waits for %v more", wait)
	}
}

func TestAThrottleIsForListedReplicasAlone(t *testing.T) {
	limit, p := newThrottle(1000)
	now := time.UnixMilli(1e12)
	other := &testPartition{}
	if wait := limit.take(other, 1<<20, now); wait != 0 {
		t.Errorf("a replica that is in no list waits for %v", wait)
	}
	if wait := limit.take(p, 100, now); wait != 0 {
		t.Errorf("what others got was counted: %v", wait)
	}
	unlimited, p := newThrottle(0)
	if wait := unlimited.take(p, 1<<30, now); wait != 0 {
		t.Errorf("without a rate it waits for %v", wait)
	}
}

// throttledSim has a leader of two partitions, of which the first is throttled, with open streams to two followers. It stands
// still: the tests move the frames.
func throttledSim(t *testing.T, seed uint64) (s *sim, slow, free *testPartition, links [2]*simLink) {
	s = newSim(t, seed, 3, 2, smallEngine(), engine.LogConfig{})
	for _, n := range s.nodes {
		n.parts[key(0)].throttled = true
	}
	s.lead(key(0), 0)
	s.lead(key(1), 0)
	links = [2]*simLink{s.link(0, 1, true), s.link(0, 2, true)}
	s.until("all streams are open", func() bool {
		for _, l := range links {
			for _, o := range l.s.streams {
				if o.state != flowing {
					return false
				}
			}
			if len(l.s.streams) < 2 || len(l.forth)+len(l.back) > 0 {
				return false
			}
		}
		return true
	})
	return s, s.replicaOf(0, key(0)), s.replicaOf(0, key(1)), links
}

// exchange moves what both ends of a link have to say at a time, and returns the bytes that went for each partition.
func (s *sim) exchange(l *simLink, now time.Time) map[Key]int {
	s.t.Helper()
	sent := map[Key]int{}
	for {
		f, _ := l.s.Next(now)
		if f == nil {
			return sent
		}
		if f.Type == frameRuns {
			for _, h := range l.s.runs {
				sent[l.s.streams[h.stream].key] += h.length
			}
		}
		p := s.packet(f)
		if err := l.r.OnFrame(now, p.kind, p.head, p.bulk); err != nil {
			s.fatal("follower: %v", err)
		}
		for b, _ := l.r.Next(now); b != nil; b, _ = l.r.Next(now) {
			if err := l.s.OnFrame(now, b.Type, bytes.Clone(b.Head), nil); err != nil {
				s.fatal("leader: %v", err)
			}
		}
	}
}

// TestFollowersShareTheLeadersRate, and what is in no list does not wait for it.
func TestFollowersShareTheLeadersRate(t *testing.T) {
	t.Parallel()
	s, slow, free, links := throttledSim(t, 11)
	s.nodes[0].n.leading.rate = func() int64 { return 1000 }
	mustAppend(t, slow, 1, 20<<10)
	mustAppend(t, free, 1, 20<<10)
	one, two := s.exchange(links[0], s.now), s.exchange(links[1], s.now)
	if one[slow.key] == 0 || two[slow.key] != 0 {
		t.Errorf("the first follower got %d bytes, the second one %d: the rate was used up", one[slow.key], two[slow.key])
	}
	if one[free.key] == 0 || two[free.key] == 0 {
		t.Errorf("the other partition's followers got %d and %d bytes", one[free.key], two[free.key])
	}
	if again := s.exchange(links[1], s.now.Add(throttleDebt/2)); len(again) != 0 {
		t.Errorf("too early: %v", again)
	}
	if again := s.exchange(links[1], s.now.Add(throttleDebt)); again[slow.key] != one[slow.key] {
		t.Errorf("%v when the rate allows it", again)
	}
}

// TestAFollowerAsksForAPause when it gets more than its own rate.
func TestAFollowerAsksForAPause(t *testing.T) {
	s, slow, free, links := throttledSim(t, 12)
	s.nodes[1].n.following.rate = func() int64 { return 1000 }
	for i, want := range []bool{true, false} {
		mustAppend(t, slow, 1, 20<<10)
		mustAppend(t, free, 1, 20<<10)
		one, two := s.exchange(links[0], s.now), s.exchange(links[1], s.now)
		if (one[slow.key] > 0) != want || one[free.key] == 0 || two[slow.key] == 0 {
			t.Errorf("append %d: %v went to the follower with a rate, %v to the other", i, one, two)
		}
	}
	if again := s.exchange(links[0], s.now.Add(throttleDebt)); again[slow.key] == 0 {
		t.Error("nothing when the pause is over")
	}
}

// TestReplicasInSyncAreNotThrottled, from the moment on that they are: producers wait for them.
func TestReplicasInSyncAreNotThrottled(t *testing.T) {
	s, slow, _, links := throttledSim(t, 13)
	s.nodes[0].n.leading.rate = func() int64 { return 1000 }
	s.nodes[1].n.following.rate = func() int64 { return 1000 }
	mustAppend(t, slow, 1, 20<<10)
	s.exchange(links[0], s.now)
	mustAppend(t, slow, 1, 20<<10)
	if sent := s.exchange(links[0], s.now); len(sent) != 0 {
		t.Fatalf("%v beyond the rate", sent)
	}
	slow.inSync = func(follower int32) bool { return follower == 1 }
	if sent := s.exchange(links[0], s.now.Add(holdDelay)); sent[slow.key] == 0 {
		t.Error("a follower in sync has to wait")
	}
}
