package replication

import (
	"slices"
	"testing"
	"time"

	"millrace/engine"
)

// roomyEngine has a ring that holds more than a window.
func roomyEngine() engine.Options {
	o := smallEngine()
	o.RingBytes, o.WALFileBytes, o.WALBytes = 32<<20, 8<<20, 32<<20
	return o
}

// TestAStalledShardOfTheFollowerStopsNoOther: both partitions share a lane, and the first one fills its window.
func TestAStalledShardOfTheFollowerStopsNoOther(t *testing.T) {
	t.Parallel()
	for name, inSync := range map[string]bool{"tail": true, "catch-up": false} {
		t.Run(name, func(t *testing.T) {
			const batches, size = 250, 40 << 10 // more than a window
			o := roomyEngine()
			if !inSync {
				o = smallEngine()
			}
			s := newSim(t, 16, 2, 2, o, engine.LogConfig{}, 1, 2)
			stalled, healthy := s.replicaOf(0, key(0)), s.replicaOf(0, key(1))
			for _, p := range []*testPartition{stalled, healthy} {
				p.inSync = func(int32) bool { return inSync }
				s.lead(p.key, 0)
			}
			stuck := s.replicaOf(1, key(0)).hasNoRoom()
			mustAppend(t, stalled, batches, size)
			l := s.link(0, 1, inSync).s
			s.until("the window is full", func() bool { return l.stats().BytesInFlight >= l.window() })
			mustAppend(t, healthy, batches, size)
			s.until("the other shard has all records", func() bool {
				if n := l.stats().BytesInFlight; n > 2*(windowBytes+catchUpRunBytes) {
					t.Fatalf("%d bytes are in flight", n)
				}
				return healthy.HighWatermark() == batches
			})
			if hw := stalled.HighWatermark(); hw != 0 {
				t.Errorf("the stalled shard has acknowledged %d records", hw)
			}
			stuck.Store(false)
			s.settle()
		})
	}
}

// TestAFullWindowOfOneShardDoesNotKeepTheWriterAsleep when another shard gets batches.
func TestAFullWindowOfOneShardDoesNotKeepTheWriterAsleep(t *testing.T) {
	t.Parallel()
	s := newSim(t, 17, 2, 2, roomyEngine(), engine.LogConfig{}, 1, 2)
	stalled, healthy := s.replicaOf(0, key(0)), s.replicaOf(0, key(1))
	stalled.inSync = func(int32) bool { return true }
	s.lead(key(0), 0)
	s.lead(key(1), 0)
	mustAppend(t, healthy, 1, 100)
	s.settle()
	s.replicaOf(1, key(0)).hasNoRoom()
	mustAppend(t, stalled, 250, 40<<10)
	l := s.link(0, 1, true)
	s.until("the window is full", func() bool { return l.s.stats().BytesInFlight >= windowBytes })
	s.exchange(l, s.now)
	woken := make(chan struct{}, 1)
	l.s.SetNotify(func() { wakeUp(woken) })
	mustAppend(t, healthy, 1, 100)
	if len(woken) == 0 {
		t.Error("the writer was not woken")
	}
}

func TestLeaderIsToldOfTheFollowersShards(t *testing.T) {
	t.Parallel()
	s := newSim(t, 18, 2, 3, smallEngine(), engine.LogConfig{}, 1, 3)
	for k := range 3 {
		s.lead(key(k), 0)
		mustAppend(t, s.replicaOf(0, key(k)), 1, 100)
	}
	s.settle()
	if got := len(s.link(0, 1, true).s.windows.list); got != 3 {
		t.Errorf("the leader knows %d shards, not 3", got)
	}
}

// offerDuringARead returns a link that has runs of two streams to send. The offer of a third stream, which ends in the follower's other
// shard, arrives while the first run is read.
func offerDuringARead(t *testing.T) (*sim, *simLink) {
	s := newSim(t, 18, 2, 3, roomyEngine(), engine.LogConfig{}, 1, 2)
	s.sync.Store(true)
	for i := range 3 {
		s.lead(key(i), 0)
		s.replicaOf(0, key(i)).inSync = func(int32) bool { return true }
		mustAppend(t, s.replicaOf(0, key(i)), 1, 100)
	}
	s.settle()
	l := s.link(0, 1, true)
	s.until("nothing is under way", func() bool { return len(l.forth)+len(l.back) == 0 })
	s.lead(key(1), 0)
	var responses []packet
	for f, _ := l.s.Next(s.now); f != nil; f, _ = l.s.Next(s.now) {
		l.forth = append(l.forth, s.packet(f))
	}
	s.now = s.now.Add(time.Second)
	s.deliver(&l.forth, func(p packet) error { return l.r.OnFrame(s.now, p.kind, p.head, p.bulk) })
	for f, _ := l.r.Next(s.now); f != nil; f, _ = l.r.Next(s.now) {
		responses = append(responses, s.packet(f))
	}
	s.now = s.now.Add(time.Second)
	for i := range 3 {
		p := s.replicaOf(0, key(i))
		mustAppend(t, p, 1, 100)
		p.onLeaderEpoch = func() {
			s.deliver(&responses, func(p packet) error { return l.s.OnFrame(s.now, p.kind, p.head, p.bulk) })
		}
	}
	return s, l
}

func TestAVerdictPrecedesTheFirstRunOfItsStream(t *testing.T) {
	t.Parallel()
	s, l := offerDuringARead(t)
	for f, _ := l.s.Next(s.now); ; f, _ = l.s.Next(s.now) {
		if f == nil {
			t.Fatal("no run was sent")
		}
		if l.forth = append(l.forth, s.packet(f)); f.Type == frameRuns {
			break
		}
	}
	if l.s.messages.len() == 0 {
		t.Fatal("the offer has not arrived during the read")
	}
	if slices.ContainsFunc(l.s.runs, func(h runHeader) bool { return l.s.streams[h.stream].key == key(1) }) {
		t.Error("a run overtakes the verdict")
	}
	s.settle()
}

// If the follower ignored a run that comes before the verdict, an idle partition would never catch up.
func TestARunBeforeTheVerdictEndsTheStream(t *testing.T) {
	t.Parallel()
	s, l := offerDuringARead(t)
	for number, in := range l.r.streams {
		if in.state != offered {
			continue
		}
		if err := l.r.onRun(s.now, &runHeader{stream: number}, nil); err != nil || in.state != failed {
			t.Fatalf("the stream has state %d, error %v", in.state, err)
		}
		s.settle()
		return
	}
	t.Fatal("no stream waits for its verdict")
}
