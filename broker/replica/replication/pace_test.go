package replication

import (
	"testing"
	"time"
)

// device stores one run after the other at a rate, and says so a flush later.
type device struct {
	rate  float64 // bytes a second
	flush time.Duration
	busy  time.Time // until when it writes
}

func (d *device) store(bytes int, now time.Time) (done time.Time) {
	if d.busy.Before(now) {
		d.busy = now
	}
	d.busy = d.busy.Add(time.Duration(float64(bytes) / d.rate * float64(time.Second)))
	return d.busy.Add(d.flush)
}

// fill keeps a window full for some time and returns the bytes that were stored.
func (p *pace) fill(d *device, from time.Time, span time.Duration) (stored int) {
	type run struct {
		bytes      int
		sent, done time.Time
	}
	var runs []run
	inflight := 0
	for now := from; now.Sub(from) < span; now = now.Add(100 * time.Microsecond) {
		for len(runs) > 0 && !runs[0].done.After(now) {
			r := runs[0]
			runs = runs[1:]
			inflight -= r.bytes
			stored += r.bytes
			p.stored(r.bytes, now.Sub(r.sent))
		}
		for inflight < p.window {
			n := min(p.window/4, catchUpRunBytes)
			runs = append(runs, run{n, now, d.store(n, now)})
			inflight += n
		}
	}
	return stored
}

// TestCatchingUpAloneTakesTheDevice, whether that is a fast or a slow one.
func TestCatchingUpAloneTakesTheDevice(t *testing.T) {
	for _, d := range []device{
		{rate: 1e9, flush: 100 * time.Microsecond}, {rate: 200e6, flush: 2 * time.Millisecond}, {rate: 100e6, flush: 20 * time.Millisecond},
	} {
		p := newPace()
		stored := float64(p.fill(&d, time.UnixMilli(1e12), 5*time.Second))
		if share := stored / 5 / d.rate; share < 0.8 {
			t.Errorf("%+v: %.2f of the rate", d, share)
		}
	}
}

// TestCatchingUpGivesWay when the device is slower than it was, goes on all the same, and comes back.
func TestCatchingUpGivesWay(t *testing.T) {
	p, d, now := newPace(), device{rate: 500e6, flush: time.Millisecond}, time.UnixMilli(1e12)
	p.fill(&d, now, time.Second)
	before := p.window
	d.flush, now = 30*time.Millisecond, now.Add(time.Second)
	if stored := p.fill(&d, now, time.Second); p.window != paceLeast || stored < 10*paceLeast {
		t.Errorf("beside others its window went from %d to %d, and it brought %d bytes", before, p.window, stored)
	}
	d.flush, now = time.Millisecond, now.Add(time.Second)
	if p.fill(&d, now, time.Second); p.window < before/2 {
		t.Errorf("alone again its window is %d, it was %d", p.window, before)
	}
}

// TestCatchingUpKeepsUpWithAProducer on a device where it should always give way.
func TestCatchingUpKeepsUpWithAProducer(t *testing.T) {
	p, d, now := newPace(), device{rate: 500e6, flush: 50 * time.Millisecond}, time.UnixMilli(1e12)
	p.best = time.Millisecond
	const producer, second = 50e6, time.Second
	lag := 100e6
	for i := 0; lag > 0; i++ {
		if i == 60 {
			t.Fatalf("after a minute it lacks %.0f bytes, its window is %d", lag, p.window)
		}
		before := lag
		lag += producer - float64(p.fill(&d, now, second))
		p.gained(lag < before)
		now = now.Add(second)
	}
}
