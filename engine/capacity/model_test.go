package capacity

import (
	"testing"
	"time"
)

// device serves commits of one size in order, with as many in flight as the model allows.
type device struct {
	*Model
	now, free, latency time.Duration
	rate               float64
	flight             []flying
}

type flying struct {
	Request
	due time.Duration
}

const size = 64 << 10

func newDevice(rate float64, latency time.Duration) *device {
	d := &device{rate: rate, latency: latency}
	d.Model = New(func() time.Duration { return d.now })
	return d
}

// run calls each after every commit.
func (d *device) run(length time.Duration, each func()) {
	for end := d.now + length; d.now < end; each() {
		d.Probe(Commits, int64(len(d.flight)*size))
		for len(d.flight) == 0 || !d.Probing(Commits) && int64(len(d.flight)*size) < d.Limit(Commits, 2*d.Latency(Commits)) {
			d.free = max(d.free, d.now) + time.Duration(size/d.rate*float64(time.Second))
			d.flight = append(d.flight, flying{d.Begin(Commits, size), d.free + d.latency})
		}
		d.now = max(d.now, d.flight[0].due)
		d.End(d.flight[0].Request)
		d.flight = d.flight[1:]
	}
}

func TestModelFollowsTheDevice(t *testing.T) {
	d := newDevice(0, 0)
	for _, c := range []struct {
		rate    float64
		latency time.Duration
	}{{500e6, 4 * time.Millisecond}, {50e6, 4 * time.Millisecond}, {50e6, 40 * time.Millisecond}, {900e6, 40 * time.Millisecond}, {900e6, time.Millisecond}} {
		d.rate, d.latency = c.rate, c.latency
		d.run(5*time.Second, func() {})
		transfer := time.Duration(size / c.rate * float64(time.Second))
		if rate := float64(d.Rate()) / c.rate; rate < 0.95 || rate > 1.05 || d.Latency(Commits) < c.latency || d.Latency(Commits) > c.latency*9/8+transfer {
			t.Errorf("%+v: the model has %d bytes a second and %v", c, d.Rate(), d.Latency(Commits))
		}
	}
}

// TestLongerLatencyDoesNotLowerTheRate, although the limit then lets only a fiftieth of it pass.
func TestLongerLatencyDoesNotLowerTheRate(t *testing.T) {
	d := newDevice(500e6, 500*time.Microsecond)
	d.run(3*time.Second, func() {})
	d.latency *= 100
	least := d.Rate()
	if d.run(time.Second, func() { least = min(least, d.Rate()) }); least < 475e6 || d.Latency(Commits) < d.latency {
		t.Errorf("the rate has fallen to %d, and the latency is %v", least, d.Latency(Commits))
	}
}

func TestProbeThatGetsNoSamplesReleasesTheOtherKind(t *testing.T) {
	d := newDevice(500e6, time.Millisecond)
	d.run(2500*time.Millisecond, func() {})
	d.Begin(Others, size) // it hangs
	if d.Probe(Others, 0); !d.Probing(Commits) {
		t.Error("commits do not make way")
	}
	if d.run(2*spanMin, func() {}); d.Probing(Commits) {
		t.Error("commits still make way")
	}
	if d.Abandon(Others); d.Probing(Others) {
		t.Error("the probe goes on")
	}
}

func TestTwoSlowRequestsRaiseTheLatency(t *testing.T) {
	d := newDevice(500e6, time.Millisecond)
	d.run(2500*time.Millisecond, func() {})
	d.latency *= 100
	if d.run(2*d.latency, func() {}); d.Latency(Commits) < d.latency*9/10 {
		t.Errorf("the latency is %v", d.Latency(Commits))
	}
}

func TestOneStallDoesNotRaiseTheLatency(t *testing.T) {
	d := newDevice(500e6, time.Millisecond)
	d.run(2500*time.Millisecond, func() {})
	d.free += 300 * time.Millisecond
	d.run(time.Second, func() {
		if d.Latency(Commits) > 2*d.latency {
			t.Fatalf("at %v the latency is %v", d.now, d.Latency(Commits))
		}
	})
}

func TestOnlyALongLatencyLetsRequestsPassAProbe(t *testing.T) {
	for _, latency := range []time.Duration{Long / 2, 4 * Long} {
		d := newDevice(50e6, latency)
		d.run(30*time.Second, func() {})
		if limit := d.ProbeLimit(Commits); (limit > 0) != (latency > Long) || float64(limit) > d.rate*latency.Seconds()/2 {
			t.Errorf("with %v, %d bytes may be in flight", latency, limit)
		}
	}
}

// TestProbeDoesNotWaitForBytesThatWereDone when it began. The admission learns of a commit later than the model.
func TestProbeDoesNotWaitForBytesThatWereDone(t *testing.T) {
	d := newDevice(500e6, time.Millisecond)
	d.Probe(Commits, 1000*size)
	if d.run(20*d.latency, func() {}); d.Probing(Commits) {
		t.Error("the probe goes on")
	}
}

func TestCachedBytesTeachTheModelNothing(t *testing.T) {
	d := newDevice(200e6, 4*time.Millisecond)
	d.run(5*time.Second, func() { d.End(d.Shrink(d.Begin(Others, 4*size), 0)) })
	if d.Rate() > 210e6 || d.Latency(Others) != 0 || d.Unrelated() != 0 || d.Busy(Others) {
		t.Errorf("the model has %d bytes a second, and %d bytes of reads that took %v", d.Rate(), d.Unrelated(), d.Latency(Others))
	}
}

func TestFallOfTheRateDoesNotLiftTheLimit(t *testing.T) {
	limit := func(d *device) int64 { return d.Limit(Commits, 2*d.Latency(Commits)) }
	for _, rate := range []float64{30e6, 3e6, 300e3} {
		for before := 5 * time.Second; before < 8*time.Second; before += 230 * time.Millisecond { // some falls meet a probe
			d := newDevice(500e6, time.Millisecond)
			d.run(before, func() {})
			most := 2 * limit(d) // the model doubles it at times
			d.rate = rate
			d.run(time.Minute, func() {
				if limit(d) > most {
					t.Fatalf("at %v, after a fall to %g bytes a second at %v, the limit is %d and not below %d", d.now, rate, before, limit(d), most)
				}
			})
			if float64(d.Rate()) > 1.5*rate {
				t.Errorf("after a fall to %g bytes a second at %v, the model has %d", rate, before, d.Rate())
			}
		}
	}
}
