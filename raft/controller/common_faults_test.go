package controller

import (
	"slices"
	"testing"
	"time"
)

// running returns a cluster of so many unfenced brokers, of which the first three vote, and the core of the first.
func running(t *testing.T, brokers int32) (*world, *Core) {
	w, c := newWorld(t), NewCore(Config{})
	for b := range brokers {
		w.register(b+1, "", false)
	}
	c.SetVoters(1, []int32{1, 2, 3})
	return w, c
}

func (w *world) fenced() (ids []int32) {
	for _, b := range w.m.SortedBrokers() {
		if b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

func TestHangingFlushFencesOnlyBesideBetterDisks(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct {
		ages [][]time.Duration // of each broker, in rounds of heartbeats that are a second apart
		want []int32
	}{
		"all stall":                       {[][]time.Duration{{3 * s, 3 * s, 3 * s}}, nil},
		"all stall, and begin apart":      {[][]time.Duration{{2100 * ms, 1500 * ms, 900 * ms}}, nil},
		"the end is heard one by one":     {[][]time.Duration{{3 * s, 3 * s, 3 * s}, {4 * s, 0, 0}}, nil},
		"one goes on stalling":            {[][]time.Duration{{3 * s, 3 * s, 3 * s}, {4 * s, 0, 0}, {5 * s, 0, 0}, {6 * s, 0, 0}}, []int32{1}},
		"one among overloaded disks":      {[][]time.Duration{{3 * s, 700 * ms, 600 * ms}}, []int32{1}},
		"two stall, and one is idle":      {[][]time.Duration{{3 * s, 3 * s, 0}}, nil},
		"two of five":                     {[][]time.Duration{{0, 0, 0, 3 * s, 3 * s}}, []int32{4, 5}},
		"most stall for a while":          {[][]time.Duration{{0, 0, 9 * s, 9 * s, 9 * s}}, nil},
		"most stall beside healthy disks": {[][]time.Duration{{0, 0, 31 * s, 31 * s, 31 * s}}, []int32{3, 4, 5}},
	} {
		w, c := running(t, int32(len(tc.ages[0])))
		for round, ages := range tc.ages {
			now := time.Duration(round) * s
			for i, age := range ages {
				h := w.beat(int32(i + 1))
				h.FlushAge = age
				c.Observe(now, h)
			}
			if first := c.Tick(now, w.m, w.m.Controller.Epoch); len(first) > 1 {
				t.Errorf("%s: %d decisions at once", name, len(first))
			}
			w.apply(c, now)
		}
		if got := w.fenced(); !slices.Equal(got, tc.want) {
			t.Errorf("%s: fenced %v, want %v", name, got, tc.want)
		}
	}
}

// Each heartbeat waits for the stalled quorum, so only that of one broker arrives late in the stall.
func TestBrokersThatWereNotHeardDuringAStallDoNotCountAsHealthy(t *testing.T) {
	w, c := running(t, 3)
	report := func(now, age time.Duration, brokers ...int32) {
		for _, b := range brokers {
			h := w.beat(b)
			h.FlushAge = age
			c.Observe(now, h)
		}
		w.apply(c, now)
	}
	report(0, 0, 1, 2, 3)
	report(500*ms, 500*ms, 1, 2, 3)
	report(3000*ms, 3000*ms, 1)
	report(3600*ms, 0, 2, 3)
	if got := w.fenced(); len(got) > 0 {
		t.Fatalf("fenced %v", got)
	}
	for now := 3800 * ms; now <= 6000*ms; now += 200 * ms {
		report(now, 0, 2, 3)
		report(now, now, 1)
	}
	if got := w.fenced(); !slices.Equal(got, []int32{1}) {
		t.Errorf("fenced %v, want the one that goes on stalling", got)
	}
}

func TestBrokersHaveAWholeSessionAfterAnOutageOfTheNetwork(t *testing.T) {
	w, c := running(t, 3)
	w.run(c, 0, time.Second, 1, 2, 3)
	for now := 1100 * ms; now <= 6*time.Second; now += 100 * ms {
		c.Observe(now, w.beat(1))
		c.Tick(now, w.m, 0)
	}
	if why := w.run(c, 6100*ms, 8*time.Second, 1, 2); len(why) > 0 {
		t.Fatal(why)
	}
	if w.run(c, 8100*ms, 8100*ms, 1, 2); !slices.Equal(w.fenced(), []int32{3}) {
		t.Errorf("fenced %v, want the one that has not come back", w.fenced())
	}
}

func TestVoterThatHearsAMajorityCountsSilenceBeforeItLeads(t *testing.T) {
	w, c := running(t, 3)
	w.run(c, 0, time.Second, 1, 2, 3)
	for now := 1100 * ms; now <= 3*time.Second; now += 100 * ms {
		c.Observe(now, w.beat(1))
		c.Observe(now, w.beat(2))
		c.Tick(now, w.m, 0)
	}
	if w.run(c, 3100*ms, 3100*ms, 1, 2); !slices.Equal(w.fenced(), []int32{3}) {
		t.Errorf("fenced %v", w.fenced())
	}
}

func TestPatienceEndsWithItsTimeOrAFencing(t *testing.T) {
	const s = time.Second
	voters := []uint64{1, 2, 3}
	leased := func(patience time.Duration) *SessionCore {
		c := NewSessionCore(SessionOptions{Patience: patience}, 0)
		c.Take(s, s, 2, Answer{Fenced: true, Index: 5}, 10) // an old fencing
		c.Take(s, s, 1, Answer{Controller: true, Epoch: 1, Index: 10}, 10)
		return c
	}
	c := leased(9 * s)
	for now, want := range map[time.Duration]bool{2 * s: false, 3 * s: true, 9900 * ms: true, 10100 * ms: false} {
		if c.ExpectsLease(now, voters) != want {
			t.Errorf("at %v the broker expects its lease: %t", now, !want)
		}
	}
	if c.Standing(9*s, voters, 10) != InTouch || c.Standing(11*s, voters, 10) != CutOff {
		t.Error("the cut-off does not begin when the patience ends")
	}
	if c.Take(4*s, 4*s, 2, Answer{Fenced: true, Index: 11}, 11); c.ExpectsLease(4*s, voters) {
		t.Error("a broker that has heard of its fencing expects its lease")
	}
	c = leased(9 * s)
	if c.Heartbeat(4*s, Status{Stopping: true}, 10); c.ExpectsLease(4*s, voters) || c.Standing(4*s, voters, 10) != CutOff {
		t.Error("a broker that stops lets producers wait")
	}
	if c = leased(0); c.ExpectsLease(3600*ms, voters) || c.Standing(4*s, voters, 10) != CutOff {
		t.Error("a broker without patience waits although it hears no voter")
	}
	for now, want := range map[time.Duration]bool{20 * s: true, 32 * s: false} { // the metadata has no leader, as while all disks stall
		c.Take(now, now, 1, Answer{Index: 10}, 10)
		if c.Take(now, now, 2, Answer{Index: 10}, 10); c.ExpectsLease(now, voters) != want {
			t.Errorf("at %v a broker that hears a majority expects its lease: %t", now, !want)
		}
	}
}
