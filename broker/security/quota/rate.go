package quota

import (
	"math"
	"time"
)

// Window is the time over which a rate is computed: a number of samples of one length.
type Window struct {
	Samples int
	Length  time.Duration
}

// DefaultWindow is Kafka's: ten complete seconds and the current one.
var DefaultWindow = Window{Samples: 11, Length: time.Second}

func (w Window) span() time.Duration { return time.Duration(w.Samples) * w.Length }

// sample is the sum of the events since start, over at most the length of a sample.
type sample struct {
	start, last time.Duration
	sum         float64
}

// rate is computed as in Kafka: the sum of the samples divided by the time since the oldest of them began, but at
// least by the length of all samples but one. A sample begins with the first event after the previous one has ended.
type rate struct {
	samples []sample
	current int
}

// add counts n. A negative n removes what was counted at the same time.
func (r *rate) add(w Window, n float64, now time.Duration) {
	if len(r.samples) == 0 {
		r.samples = append(make([]sample, 0, min(w.Samples, DefaultWindow.Samples)+1), sample{start: now})
	}
	if now-r.samples[r.current].start >= w.Length {
		// There is one more sample than Window.Samples, because the oldest is partly within the window.
		if r.current = (r.current + 1) % (w.Samples + 1); r.current == len(r.samples) {
			r.samples = append(r.samples, sample{})
		}
		r.samples[r.current] = sample{start: now}
	}
	s := &r.samples[r.current]
	s.sum += n
	s.last = now
}

// measure returns the rate per second, and the time over which it was computed.
func (r *rate) measure(w Window, now time.Duration) (perSecond float64, over time.Duration) {
	sum, oldest := 0.0, now
	for i := range r.samples {
		s := &r.samples[i]
		if now-s.last >= w.span() {
			*s = sample{start: now, last: now}
		}
		sum += s.sum
		oldest = min(oldest, s.start)
	}
	over = now - oldest
	if missing := w.Samples - 1 - int(over/w.Length); missing > 0 {
		over += time.Duration(missing) * w.Length
	}
	over = max(over, time.Millisecond)
	return sum / over.Seconds(), over
}

// idle reports whether all counted events are outside the window.
func (r *rate) idle(w Window, now time.Duration) bool {
	return len(r.samples) == 0 || now-r.samples[r.current].last >= w.span()
}

// excess returns the time without events after which a rate has fallen to its limit.
func excess(perSecond, limit float64, over time.Duration) time.Duration {
	return wait((perSecond - limit) / limit * over.Seconds())
}

// wait returns a throttle time: whole milliseconds, at most as many as the protocol can represent.
func wait(seconds float64) time.Duration {
	ms := math.Round(min(seconds*1000, math.MaxInt32))
	return time.Duration(max(ms, 0)) * time.Millisecond
}

// bucket gains limit tokens per second, up to those of a whole window. It begins full.
type bucket struct {
	tokens float64
	last   time.Duration
	used   bool
}

func (b *bucket) fill(w Window, limit float64, now time.Duration) {
	most := limit * w.span().Seconds()
	if !b.used {
		b.tokens, b.used = most, true
	} else {
		b.tokens = min(most, b.tokens+limit*(now-b.last).Seconds())
	}
	b.last = now
}

// owed returns the time until no token is missing.
func (b *bucket) owed(limit float64) time.Duration { return wait(-b.tokens / limit) }

// full reports whether the bucket has all the tokens that it can hold.
func (b *bucket) full(w Window, limit float64, now time.Duration) bool {
	b.fill(w, limit, now)
	return b.tokens >= limit*w.span().Seconds()
}
