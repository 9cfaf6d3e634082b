package gate

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// device serves requests in the order of their arrival, on the clock of a synctest bubble.
type device struct {
	g        *Gate
	rate     float64
	latency  time.Duration
	parallel bool // commits do not queue behind other requests

	mu   sync.Mutex
	free time.Time
	over atomic.Bool
	all  sync.WaitGroup
}

func (d *device) serve(bytes int) {
	d.mu.Lock()
	if now := time.Now(); d.free.Before(now) {
		d.free = now
	}
	d.free = d.free.Add(time.Duration(float64(bytes) / d.rate * float64(time.Second)))
	done := d.free.Add(d.latency)
	d.mu.Unlock()
	time.Sleep(time.Until(done))
}

func (d *device) commit(bytes int) time.Duration {
	began, c := time.Now(), d.g.Begin(bytes)
	if d.parallel {
		time.Sleep(d.latency)
	} else {
		d.serve(bytes)
	}
	d.g.End(c)
	return time.Since(began)
}

// work runs goroutines of a class that read as fast as they may, and returns the counter of their bytes.
func (d *device) work(c Class, goroutines int) *atomic.Int64 {
	served, lane := new(atomic.Int64), d.g.Lane(c)
	for range goroutines {
		d.all.Go(func() {
			for !d.over.Load() {
				n := lane.Piece()
				pass := lane.Enter(n)
				d.serve(n)
				pass.Leave()
				served.Add(int64(n))
			}
		})
	}
	return served
}

// commitFor returns the sorted times of the commits of a span.
func (d *device) commitFor(span, every time.Duration, bytes int) (took []time.Duration) {
	for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(every) {
		took = append(took, d.commit(bytes))
	}
	slices.Sort(took)
	return took
}

func run(t *testing.T, d *device, test func()) {
	synctest.Test(t, func(*testing.T) {
		d.g = New()
		test()
		d.over.Store(true)
		d.all.Wait()
	})
}

func TestSmallCommitsDoNotWaitBehindReaders(t *testing.T) {
	for _, d := range []*device{
		{rate: 125e6, latency: time.Millisecond},
		{rate: 500e6, latency: 200 * time.Microsecond},
		{rate: 60e6, latency: 8 * time.Millisecond},
		{rate: 3e9, latency: 50 * time.Microsecond},
	} {
		run(t, d, func() {
			d.commitFor(time.Second, 3*time.Millisecond, 4096)
			read := d.work(Fetch, 16)
			d.commitFor(time.Second, 3*time.Millisecond, 4096)
			read.Store(0)
			took := d.commitFor(2*time.Second, 3*time.Millisecond, 4096)
			median, longest, share := took[len(took)/2], took[len(took)-1], float64(read.Load())/2/d.rate
			if allowed := 2*d.latency + slack; median > allowed*5/4 || longest > 3*allowed || share < 0.85 {
				t.Errorf("%g bytes a second: commits take %v and at most %v, and readers get %.2f of the device", d.rate, median, longest, share)
			}
		})
	}
}

func TestWindowOpensIfCommitsAreNotDelayed(t *testing.T) {
	d := &device{rate: 500e6, latency: time.Millisecond, parallel: true}
	run(t, d, func() {
		d.work(Fetch, 16)
		if d.commitFor(time.Second, time.Millisecond, 4096); d.g.Lane(Fetch).Piece() != PieceMax {
			t.Errorf("%+v", d.g.Stats())
		}
	})
}

func TestRareCommitsLeaveTheGateOpen(t *testing.T) {
	d := &device{rate: 125e6, latency: time.Millisecond}
	run(t, d, func() {
		d.work(Fetch, 4)
		if d.commitFor(time.Minute, 5*time.Second, 4096); d.g.Stats() != (Stats{}) {
			t.Errorf("%+v", d.g.Stats())
		}
		d.commitFor(time.Second, time.Millisecond, 4096)
		if d.g.Lane(Fetch).Open() {
			t.Error("frequent commits leave it open too")
		}
		if time.Sleep(holdMax); !d.g.Lane(Fetch).Open() {
			t.Error("it stays shut after the last commit")
		}
	})
}

func TestReadersKeepAShareBesideLargeCommits(t *testing.T) {
	d := &device{rate: 125e6, latency: time.Millisecond}
	run(t, d, func() {
		read := d.work(Fetch, 4)
		d.commitFor(10*time.Second, 0, 4<<20)
		read.Store(0)
		if d.commitFor(5*time.Second, 0, 4<<20); float64(read.Load())/5/d.rate < 0.3 {
			t.Errorf("readers get %d bytes in 5 s: %+v", read.Load(), d.g.Stats())
		}
	})
}

func TestClassesShareTheWindowByTheirWeights(t *testing.T) {
	d := &device{rate: 125e6, latency: time.Millisecond}
	run(t, d, func() {
		d.commitFor(time.Second, 3*time.Millisecond, 4096)
		fetched, copied, checked := d.work(Fetch, 8), d.work(Copy, 8), d.work(Check, 8)
		d.commitFor(10*time.Second, 3*time.Millisecond, 4096)
		for _, c := range []struct{ got, want float64 }{{float64(fetched.Load()) / float64(copied.Load()), 4}, {float64(copied.Load()) / float64(checked.Load()), 2}} {
			if c.got < c.want*0.8 || c.got > c.want*1.2 {
				t.Errorf("the classes got %d, %d and %d bytes", fetched.Load(), copied.Load(), checked.Load())
			}
		}
	})
}

func TestRequestOfUnknownCostRestsAndAHungOneBlocksBriefly(t *testing.T) {
	d := &device{rate: 125e6, latency: time.Millisecond}
	run(t, d, func() {
		d.all.Go(func() { d.commitFor(10*time.Second, time.Millisecond, 4096) })
		time.Sleep(time.Second)
		free := d.g.Lane(Free)
		pass := free.Enter(Whole)
		time.Sleep(30 * time.Millisecond)
		pass.Leave()
		var rested, blocked time.Duration
		hung := free.Counting(&rested).Enter(Whole)
		if _, ok := d.g.Lane(Fetch).TryEnter(1); ok {
			t.Error("a request passes beside one that takes the whole window")
		}
		d.g.Lane(Fetch).Counting(&blocked).Enter(1).Leave()
		if hung.Leave(); rested != 30*time.Millisecond || blocked != waitMax {
			t.Errorf("the class has rested for %v, and another request has waited for %v", rested, blocked)
		}
	})
}

func TestSlowCommitKeepsTheGateShut(t *testing.T) {
	d := &device{rate: 125e6, latency: time.Millisecond}
	run(t, d, func() {
		d.commitFor(time.Second, time.Millisecond, 4096)
		c := d.g.Begin(4096)
		if time.Sleep(2 * holdMin); d.g.Lane(Fetch).Open() {
			t.Error("the gate opens while a commit waits")
		}
		d.g.End(c)
	})
}

func TestGateCanBeTurnedOff(t *testing.T) {
	d := &device{rate: 125e6, latency: time.Millisecond}
	defer Enable(true)
	run(t, d, func() {
		d.work(Fetch, 4)
		for _, on := range []bool{true, false, true} {
			Enable(on)
			d.commitFor(3*holdMax, time.Millisecond, 4096)
			before := d.g.Stats().Reads
			if d.commitFor(time.Second, time.Millisecond, 4096); d.g.Stats().Reads > before != on {
				t.Errorf("on is %t: %+v", on, d.g.Stats())
			}
		}
	})
}

func TestAwaitedWritesPassAFullWindow(t *testing.T) {
	d := &device{rate: 125e6, latency: time.Millisecond}
	run(t, d, func() {
		d.commitFor(time.Second, time.Millisecond, 4096)
		defer d.g.Lane(Free).Enter(Whole).Leave()
		pass, ok := d.g.Lane(Awaited).TryEnter(PieceMax)
		if pass.Leave(); !ok || d.g.Model().Unrelated() != 0 {
			t.Errorf("it has passed: %t, and %d bytes count as unrelated to commits", ok, d.g.Model().Unrelated())
		}
	})
}
