package replication

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/batch"
)

// until runs a simulation without trouble until something is so.
func (s *sim) until(what string, ok func() bool) {
	s.t.Helper()
	s.calm.Store(true)
	for began := time.Now(); !ok(); s.step() {
		s.now = s.now.Add(100 * time.Microsecond)
		if time.Since(began) > 30*time.Second {
			s.fatal("never: %s", what)
		}
	}
}

// link is the connection of a kind from one node to another.
func (s *sim) link(from, to int32, tail bool) *simLink {
	for _, l := range s.links {
		if l.from.id == from && l.to.id == to && (l.s.Kind() == KindTail) == tail {
			return l
		}
	}
	s.fatal("no link")
	return nil
}

func mustAppend(t *testing.T, p *testPartition, n, size int) {
	t.Helper()
	for range n {
		for {
			ok, err := p.append(size)
			if err != nil {
				t.Fatal(err)
			}
			if ok {
				break
			}
			room := make(chan struct{})
			p.log.OnRoom(func() { close(room) })
			<-room
		}
	}
}

// hasNoRoom makes a follower refuse records for as long as the result is true.
func (p *testPartition) hasNoRoom() *atomic.Bool {
	stuck := new(atomic.Bool)
	stuck.Store(true)
	p.setRefuse(func() error {
		if stuck.Load() {
			return engine.ErrBusy
		}
		return nil
	})
	return stuck
}

// TestALeaderWhoseOwnCopyIsBadResigns, and does not send it for ever.
func TestALeaderWhoseOwnCopyIsBadResigns(t *testing.T) {
	s := newSim(t, 1, 2, 1, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	p := s.replicaOf(0, key(0))
	mustAppend(t, p, 5, 100)
	s.settle()
	b := batch.NewBuilder(0, 0)
	b.Append(0, nil, []byte("value"), nil)
	raw := b.Build()
	h, err := batch.ParseHeader(raw)
	if err != nil {
		t.Fatal(err)
	}
	raw[len(raw)-1] ^= 1
	if _, err := p.log.Append(engine.AppendRequest{Batch: raw, Header: h, LeaderEpoch: 1}); err != nil {
		t.Fatal(err)
	}
	s.nodes[0].n.notify(p, newsAppended)
	bad := func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.bad
	}
	s.until("the leader finds its copy bad", func() bool { return bad() != nil })
	var damage *engine.CorruptionError
	if !errors.As(bad(), &damage) {
		t.Fatal(bad())
	}
	if end := s.replicaOf(1, key(0)).log.AppendedEnd(); end != 5 {
		t.Fatalf("the follower's log ends at %d", end)
	}
	s.until("its stream is gone", func() bool { return s.link(0, 1, true).s.stats().Streams == 0 })
}

// TestWhatIsGoodHereAndCorruptThereIsNotSentForEver counts how often the leader tries in a minute.
func TestWhatIsGoodHereAndCorruptThereIsNotSentForEver(t *testing.T) {
	t.Parallel()
	s := newSim(t, 2, 2, 2, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	s.lead(key(1), 0)
	p, sick := s.replicaOf(0, key(0)), s.replicaOf(1, key(0))
	var tries atomic.Int64
	sick.setRefuse(func() error {
		tries.Add(1)
		return fmt.Errorf("%w: it says", replica.ErrCorrupt)
	})
	mustAppend(t, p, 1, 100)
	from := s.now
	s.until("a minute is over", func() bool { return s.now.Sub(from) > time.Minute })
	if n := tries.Load(); n < maxResends+1 || n > maxResends+40 {
		t.Fatalf("sent %d times in a minute", n)
	}
	if p.bad != nil {
		t.Fatalf("the leader blames itself: %v", p.bad)
	}
	// The other partition of the connection does not notice.
	q := s.replicaOf(0, key(1))
	mustAppend(t, q, 10, 100)
	s.until("the other partition goes on", func() bool { return q.HighWatermark() == 10 })
	sick.setRefuse(nil)
	s.settle()
}

// TestARefusedStreamIsOpenedAgainAtOnceWhenLeadIsCalled: not after the back-off.
func TestARefusedStreamIsOpenedAgainAtOnceWhenLeadIsCalled(t *testing.T) {
	s := newSim(t, 3, 2, 1, smallEngine(), engine.LogConfig{})
	s.sync.Store(true) // what runs aside takes none of the simulated time
	s.lead(key(0), 0)
	p, sick := s.replicaOf(0, key(0)), s.replicaOf(1, key(0))
	sick.setRefuse(func() error { return errors.New("no") })
	mustAppend(t, p, 1, 100)
	l := s.link(0, 1, true)
	fails := func() int {
		l.s.mu.Lock()
		defer l.s.mu.Unlock()
		for o := range l.s.mine {
			return o.fails
		}
		return -1
	}
	s.until("it has failed often", func() bool { return fails() >= 8 })
	sick.setRefuse(nil)
	s.nodes[0].n.lead(p, p.key, []int32{1})
	from := s.now
	s.until("it flows", func() bool {
		l.s.mu.Lock()
		defer l.s.mu.Unlock()
		for o := range l.s.mine {
			return o.state == flowing && o.next == 1
		}
		return false
	})
	if d := s.now.Sub(from); d > backoffMax/2 {
		t.Fatalf("it took %v", d)
	}
	s.settle()
}

// TestALeaderThatWasFollowedByAnotherSaysNothing: a restarted broker gets its thousands of leaderships back, which is no fault of any stream.
func TestALeaderThatWasFollowedByAnotherSaysNothing(t *testing.T) {
	s := newSim(t, 3, 3, 1, smallEngine(), engine.LogConfig{})
	s.sync.Store(true)
	s.calm.Store(true)
	said := 0
	s.nodes[0].n.o.Logger = slog.New(slog.NewTextHandler(writer(func([]byte) { said++ }), nil))
	if err := s.replicaOf(0, key(0)).lead(1, []int32{2}); err != nil {
		t.Fatal(err)
	}
	l := s.link(0, 2, true)
	s.until("the stream is open", func() bool { return l.s.stats().Open == 1 })
	if err := s.replicaOf(1, key(0)).lead(2, []int32{2}); err != nil {
		t.Fatal(err)
	}
	fails := func() (n int) {
		for o := range l.s.mine {
			n = o.fails
		}
		return n
	}
	s.until("the new leader has the follower", func() bool { return fails() >= 3 })
	if said != 0 {
		t.Errorf("%d lines about it", said)
	}
	s.until("the old one does not hear of it", func() bool { return fails() >= 6 })
	if said != 1 {
		t.Errorf("%d lines about a leader that still does not know, not one", said)
	}
}

// TestAStreamWaitsForItsImageAndForTheRegistration, and holds up no other.
func TestAStreamWaitsForItsImageAndForTheRegistration(t *testing.T) {
	s := newSim(t, 4, 2, 2, smallEngine(), engine.LogConfig{})
	var image, epoch atomic.Uint64
	image.Store(1)
	s.nodes[1].n.o.ImageIndex = image.Load
	s.nodes[1].n.o.BrokerEpoch = func() int64 { return int64(epoch.Load()) }
	s.lead(key(0), 0)
	p, q := s.replicaOf(0, key(0)), s.replicaOf(0, key(1))
	mustAppend(t, p, 3, 100)
	offers := func() bool { return s.replicaOf(1, key(0)).log.AppendedEnd() > 0 }
	from := s.now
	s.until("a second is over", func() bool { return s.now.Sub(from) > time.Second })
	if offers() {
		t.Fatal("a broker that is not registered takes a stream")
	}
	epoch.Store(9)
	s.nodes[1].n.ImageChanged()
	s.until("it flows", func() bool { return p.HighWatermark() == 3 })

	q.image = 7 // the leader knows more than the follower
	s.lead(key(1), 0)
	mustAppend(t, q, 3, 100)
	mustAppend(t, p, 3, 100)
	s.until("the first goes on", func() bool { return p.HighWatermark() == 6 })
	from = s.now
	s.until("a second is over", func() bool { return s.now.Sub(from) > time.Second })
	if end := s.replicaOf(1, key(1)).log.AppendedEnd(); end != 0 {
		t.Fatal("a stream did not wait for its image")
	}
	image.Store(7)
	s.nodes[1].n.ImageChanged()
	s.until("the second flows", func() bool { return q.HighWatermark() == 3 })
}

// TestCatchUpGoesOverItsOwnConnectionAndComesBack: a follower that is behind the ring is fed from segments, and the tail stream
// has the partition again afterwards.
func TestCatchUpGoesOverItsOwnConnectionAndComesBack(t *testing.T) {
	t.Parallel()
	s := newSim(t, 5, 2, 1, smallEngine(), engine.LogConfig{SegmentBytes: 1 << 20})
	s.lead(key(0), 0)
	p := s.replicaOf(0, key(0))
	mustAppend(t, p, 300, 10<<10) // six times the ring
	s.until("all is there", func() bool { return p.HighWatermark() == 300 })
	catchUp, tail := s.link(0, 1, false).s, s.link(0, 1, true).s
	sent := catchUp.stats().BytesSent
	if sent < 1<<20 {
		t.Fatalf("%d bytes went over the catch-up connection", sent)
	}
	s.until("the tail has it", func() bool { return catchUp.stats().Streams == 0 && tail.stats().Open == 1 })
	s.settle()
}

// TestAPartitionChangesItsConnectionWhenAllIsStored: else both would bring the same records.
func TestAPartitionChangesItsConnectionWhenAllIsStored(t *testing.T) {
	t.Parallel()
	o := smallEngine()
	o.RingBytes, o.WALFileBytes, o.WALBytes = 64<<20, 16<<20, 64<<20
	s := newSim(t, 14, 2, 1, o, engine.LogConfig{})
	s.lead(key(0), 0)
	stuck := s.replicaOf(1, key(0)).hasNoRoom()
	mustAppend(t, s.replicaOf(0, key(0)), 100, 40<<10)
	tail := s.link(0, 1, true).s
	leaves := func() bool {
		tail.mu.Lock()
		defer tail.mu.Unlock()
		for o := range tail.mine {
			return o.state == draining && o.next > 0
		}
		return false
	}
	s.until("the tail stream has sent a run and is to give way", leaves)
	from := s.now
	s.until("a second is over", func() bool { return s.now.Sub(from) > time.Second })
	if !leaves() {
		t.Error("it is gone, and nothing was stored")
	}
	stuck.Store(false)
	s.settle()
}

// TestTheHighWatermarkIsToldSoon, also when there is nothing else to say: who reads from followers waits for it.
func TestTheHighWatermarkIsToldSoon(t *testing.T) {
	s := newSim(t, 15, 2, 1, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	p, follower := s.replicaOf(0, key(0)), s.replicaOf(1, key(0))
	mustAppend(t, p, 1, 100)
	s.until("the record is committed", func() bool { return p.announced(1) })
	from := s.now
	s.until("the follower knows", func() bool { return follower.HighWatermark() == 1 })
	if d := s.now.Sub(from); d > 10*markDelay {
		t.Errorf("it took %v", d)
	}
}

// TestWhoIsFarBehindCatchesUpAsideAlsoFromMemory: the tail stream is for those that producers wait for. An in-sync replica is one
// of them, however much it lacks.
func TestWhoIsFarBehindCatchesUpAsideAlsoFromMemory(t *testing.T) {
	t.Parallel()
	for _, inSync := range []bool{false, true} {
		o := smallEngine()
		o.RingBytes, o.WALFileBytes, o.WALBytes = 64<<20, 16<<20, 64<<20
		s := newSim(t, 9, 2, 1, o, engine.LogConfig{})
		s.calm.Store(true)
		s.lead(key(0), 0)
		p := s.replicaOf(0, key(0))
		p.inSync = func(int32) bool { return inSync }
		mustAppend(t, p, 200, 40<<10)
		s.until("all is there", func() bool { return p.HighWatermark() == 200 })
		s.until("the tail has it", func() bool { return s.link(0, 1, true).s.stats().Open == 1 })
		tail, catchUp := s.link(0, 1, true).s.stats().BytesSent, s.link(0, 1, false).s.stats().BytesSent
		if inSync && catchUp > 0 || !inSync && tail > 2*runBytes {
			t.Errorf("in sync %t: %d bytes went over the tail connection, %d over the other", inSync, tail, catchUp)
		}
		s.settle()
	}
}

// TestCatchingUpHurriesWhenItLosesGround: beside a producer that is faster it would never end.
func TestCatchingUpHurriesWhenItLosesGround(t *testing.T) {
	t.Parallel()
	s := newSim(t, 10, 2, 1, smallEngine(), engine.LogConfig{SegmentBytes: 4 << 20})
	s.calm.Store(true)
	s.lead(key(0), 0)
	p, catchUp := s.replicaOf(0, key(0)), s.link(0, 1, false).s
	mustAppend(t, p, 100, 30<<10)
	s.until("it hurries", func() bool {
		mustAppend(t, p, 2, 30<<10)
		catchUp.mu.Lock()
		defer catchUp.mu.Unlock()
		catchUp.pace.best = -time.Hour // whatever it takes is too long
		return catchUp.pace.least > paceLeast
	})
	s.until("it has caught up", func() bool { return p.HighWatermark() == p.log.AppendedEnd() })
}

// TestCatchingUpHurriesWhenRetentionOvertakesIt: such a stream starts over before it has sent enough to compare its lag.
func TestCatchingUpHurriesWhenRetentionOvertakesIt(t *testing.T) {
	t.Parallel()
	s := newSim(t, 10, 2, 1, smallEngine(), engine.LogConfig{SegmentBytes: 1 << 20})
	s.calm.Store(true)
	s.lead(key(0), 0)
	p, catchUp := s.replicaOf(0, key(0)), s.link(0, 1, false).s
	mustAppend(t, p, 200, 30<<10)
	s.until("catching up has begun", func() bool { return catchUp.stats().BytesSent > 30<<10 })
	if err := p.log.SetLogStart(190); err != nil {
		t.Fatal(err)
	}
	s.until("it has caught up", func() bool { return p.HighWatermark() == p.log.AppendedEnd() })
	catchUp.mu.Lock()
	defer catchUp.mu.Unlock()
	if catchUp.pace.least <= paceLeast {
		t.Errorf("the least window is still %d bytes", catchUp.pace.least)
	}
}

// TestTheWindowPausesTheSender: a follower without room does not acknowledge, and gets no more than the window.
func TestTheWindowPausesTheSender(t *testing.T) {
	t.Parallel()
	o := smallEngine()
	o.RingBytes, o.WALFileBytes, o.WALBytes = 64<<20, 16<<20, 64<<20
	s := newSim(t, 6, 2, 1, o, engine.LogConfig{})
	s.lead(key(0), 0)
	p, full := s.replicaOf(0, key(0)), s.replicaOf(1, key(0))
	p.inSync = func(int32) bool { return true } // else it would catch up over the other connection
	stuck := full.hasNoRoom()
	s.until("the stream is open", func() bool { return s.link(0, 1, true).s.stats().Open == 1 })
	mustAppend(t, p, 400, 40<<10)
	l := s.link(0, 1, true)
	s.until("the window is full", func() bool { return l.s.stats().BytesInFlight >= windowBytes })
	from := s.now
	s.until("time has passed", func() bool { return s.now.Sub(from) > time.Second })
	st := l.s.stats()
	if st.BytesInFlight < windowBytes || st.BytesInFlight > windowBytes+runBytes {
		t.Fatalf("%d bytes are in flight, the window is %d", st.BytesInFlight, windowBytes)
	}
	stuck.Store(false)
	s.settle()
}

// TestMarksWaitForTheRunsBeforeThem: the high watermark moves while a follower has no room for the records below it, and nothing
// more is appended afterwards.
func TestMarksWaitForTheRunsBeforeThem(t *testing.T) {
	s := newSim(t, 7, 2, 1, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	p, full := s.replicaOf(0, key(0)), s.replicaOf(1, key(0))
	stuck := full.hasNoRoom()
	l := s.link(0, 1, true)
	s.until("the stream is open", func() bool { return l.s.stats().Open == 1 })
	mustAppend(t, p, 3, 100)
	s.until("the records are under way", func() bool { return l.s.stats().BytesInFlight > 0 })
	p.mu.Lock()
	p.followers = nil // it is not in sync any more
	p.mu.Unlock()
	p.Progress(p.log)
	s.until("they are committed", func() bool { return p.announced(3) })
	from := s.now
	s.until("the follower has heard of that", func() bool { return s.now.Sub(from) > time.Second })
	stuck.Store(false)
	s.until("the follower knows what is committed", func() bool { return full.HighWatermark() == 3 })
}

// TestWhoeverDeletesTellsTheOther, also while nothing else is to be said, and again over each new stream.
func TestWhoeverDeletesTellsTheOther(t *testing.T) {
	s := newSim(t, 9, 2, 1, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	leader, follower := s.replicaOf(0, key(0)), s.replicaOf(1, key(0))
	mustAppend(t, leader, 5, 100)
	s.settle()
	for _, d := range []struct {
		who, hears *testPartition
		start      int64
	}{{follower, leader, 2}, {leader, follower, 3}, {leader, follower, 4}, {follower, leader, 4}} {
		if err := d.who.log.SetLogStart(d.start); err != nil {
			t.Fatal(err)
		}
		s.until(fmt.Sprintf("node %d hears of log start %d", d.hears.node.id, d.start), func() bool { return d.hears.heard.Load() == d.start })
	}
	leader.heard.Store(0)
	follower.heard.Store(0)
	s.cut(s.link(0, 1, true))
	s.until("both hear it again", func() bool { return leader.heard.Load() == 4 && follower.heard.Load() == 4 })
}

// TestALateAcknowledgementOfAnOlderStreamDoesNotCount sends one with everything right but its generation, and one with an older
// epoch.
func TestALateAcknowledgementOfAnOlderStreamDoesNotCount(t *testing.T) {
	s := newSim(t, 7, 2, 1, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	p := s.replicaOf(0, key(0))
	s.until("the stream is open", func() bool { return s.link(0, 1, true).s.stats().Open == 1 })
	s.cut(s.link(0, 1, true))
	s.until("and open again", func() bool { return s.link(0, 1, true).s.stats().Open == 1 })
	l := s.link(0, 1, true)
	mustAppend(t, p, 5, 100)
	f, _ := l.s.Next(s.now)
	for ; f == nil || f.Type != frameRuns; f, _ = l.s.Next(s.now) {
		s.now = s.now.Add(time.Millisecond)
		if l.r == nil {
			t.Fatal("no link")
		}
		s.deliver(&l.forth, func(p packet) error { return l.r.OnFrame(s.now, p.kind, p.head, p.bulk) })
		if b, _ := l.r.Next(s.now); b != nil {
			_ = l.s.OnFrame(s.now, b.Type, b.Head, nil)
		}
	}
	var o *followerStream
	for o = range l.s.mine {
	}
	for _, m := range []message{
		{kind: msgAck, stream: o.stream, epoch: o.streamID.LeaderEpoch, generation: o.streamID.Generation - 1, received: 5, stored: 5},
		{kind: msgAck, stream: o.stream, epoch: o.streamID.LeaderEpoch - 1, generation: o.streamID.Generation, received: 5, stored: 5},
		{kind: msgAck, stream: o.stream - 1, epoch: o.streamID.LeaderEpoch, generation: o.streamID.Generation, received: 5, stored: 5},
	} {
		if err := l.s.OnFrame(s.now, frameToLeader, appendMessage(nil, &m), nil); err != nil {
			t.Fatal(err)
		}
	}
	if o.received != 0 || o.stored != 0 || p.HighWatermark() != 0 {
		t.Fatalf("received %d, stored %d, high watermark %d", o.received, o.stored, p.HighWatermark())
	}
	// More than was sent ends the stream, whatever it says.
	m := message{kind: msgAck, stream: o.stream, epoch: o.streamID.LeaderEpoch, generation: o.streamID.Generation, received: 6, stored: 6}
	if err := l.s.OnFrame(s.now, frameToLeader, appendMessage(nil, &m), nil); err != nil {
		t.Fatal(err)
	}
	if o.state != waiting || p.HighWatermark() != 0 {
		t.Fatalf("state %d, high watermark %d", o.state, p.HighWatermark())
	}
}

// TestNoiseEndsTheConnectionAlone: what is no frame is an error, not a panic, whatever the state.
func TestNoiseEndsTheConnectionAlone(t *testing.T) {
	s := newSim(t, 8, 2, 1, smallEngine(), engine.LogConfig{})
	s.lead(key(0), 0)
	l := s.link(0, 1, true)
	s.until("the stream is open", func() bool { return l.r != nil && len(l.r.streams) == 1 })
	for _, f := range []struct {
		kind byte
		head string
	}{{0, ""}, {9, ""}, {frameRuns, ""}, {frameToLeader, "\xff"}, {frameToFollower, "\x01"}} {
		if err := l.s.OnFrame(s.now, f.kind, []byte(f.head), nil); !errors.Is(err, errMalformed) {
			t.Errorf("sender: %+v: %v", f, err)
		}
		if err := l.r.OnFrame(s.now, f.kind, []byte(f.head), nil); !errors.Is(err, errMalformed) {
			t.Errorf("receiver: %+v: %v", f, err)
		}
	}
	open := appendMessage(nil, &message{kind: msgOpen, stream: 1, key: key(0)})
	if err := l.r.OnFrame(s.now, frameToFollower, open, nil); err == nil || !strings.Contains(err.Error(), "stream 1") {
		t.Errorf("a stream is opened twice: %v", err)
	}
	s.settle()
}
