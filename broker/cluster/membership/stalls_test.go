package membership

import (
	"testing"
	"time"
)

func TestStallMeterTellsTheDiskFromTheMachine(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for _, c := range []struct {
		name string
		// A flush of this length begins in each period, for a minute. gap is the time between two samples.
		flush, period, gap time.Duration
		slow, hangs        bool
	}{
		{name: "a busy disk", flush: 170 * ms, period: 170 * ms, gap: 101 * ms},
		{name: "a stall now and then", flush: s, period: 7 * s, gap: 101 * ms},
		{name: "one stall after the other", flush: 1200 * ms, period: 1220 * ms, gap: 101 * ms, slow: true},
		{name: "an evenly slow disk", flush: 400 * ms, period: 400 * ms, gap: 101 * ms, slow: true},
		{name: "a starved process", flush: 1200 * ms, period: 1220 * ms, gap: 230 * ms},
		{name: "a paused process", flush: time.Hour, period: time.Hour, gap: 20 * s},
		{name: "a hang", flush: time.Hour, period: time.Hour, gap: 101 * ms, hangs: true},
		{name: "a hang on a busy machine", flush: time.Hour, period: time.Hour, gap: 400 * ms, hangs: true},
	} {
		var m stallMeter
		began, slow, hangs := time.Unix(1e9, 0), false, false
		for at := time.Duration(0); at < time.Minute; at += c.gap {
			age := at % c.period
			if age > c.flush {
				age = 0
			}
			d := m.sample(began.Add(at), age)
			if slow && !d.Slow || hangs && d.Hangs == 0 {
				t.Errorf("%s: the verdict is withdrawn after %v", c.name, at)
			}
			slow, hangs = d.Slow, d.Hangs > 0
		}
		if slow != c.slow || hangs != c.hangs {
			t.Errorf("%s: slow is %v, and hangs %v", c.name, slow, hangs)
		}
		if d := m.sample(began.Add(time.Minute+calmAfter), 0); d.Sick() {
			t.Errorf("%s: %+v after the recovery", c.name, d)
		}
	}
}
