package capacity

import (
	"sync"
	"sync/atomic"
	"time"
)

// Kind is a kind of request that has its own regulator and its own latency.
type Kind uint8

// The kinds.
const (
	Commits Kind = iota // writes to the WAL, which the admission limits
	Others              // reads and background work, which the gate limits
)

const (
	// firstRate is the guess for a device that has not been full yet, in bytes a second.
	firstRate = 100e6
	// leastShare divides the rate into the part that a kind keeps whatever the other one takes.
	leastShare = 3
	// samples is the number of requests that make a probe, of spans that must agree, and of the times of a request that make a span.
	// With three, one stall of the host decides nothing.
	samples = 3
	// spanMin is the least time over which the rate is measured.
	spanMin = 50 * time.Millisecond
)

// Long is a latency that no seek explains, and from which on a client would notice a pause of several of them.
const Long = spanMin

// Model is what is known of one device.
type Model struct {
	now   func() time.Duration
	rate  atomic.Int64
	kinds [2]traffic
	// copied counts the bytes of Others that commits have caused, and copyRate is their rate in the last span.
	copied   atomic.Uint64
	copyRate atomic.Int64

	// yieldUntil bounds the time for which one kind makes way for the probe of the other, whose requests may hang or cease.
	yieldUntil atomic.Int64

	mu         sync.Mutex // guards the rest, and parts of traffic. A request that finds it taken counts with its bytes alone
	spanAt     time.Duration
	copiedFrom uint64 // copied at spanAt
}

// traffic is the requests of one Kind.
type traffic struct {
	submitted, completed atomic.Uint64 // bytes
	spared               atomic.Uint64 // the part of completed that has never reached the device
	latency              atomic.Int64  // 0 before the first request
	fill                 atomic.Int64  // the bytes that the device is known to serve within one latency; see fill.go
	rate, inFlight       atomic.Int64  // means of the last span
	rateBefore           atomic.Int64  // rate before the last probe of either kind
	long                 atomic.Bool   // a request has proven that the latency is Long
	due, probing         atomic.Bool
	limited              atomic.Bool // its regulator has called Probe, and not Abandon since
	eager                atomic.Bool // the limit is doubled, for two spans and while the rate or the fill then rises

	// Model.mu guards the rest. The first group describes the present span.
	spanFrom        uint64        // served at its start
	busy            time.Duration // sum of the times of its requests
	bytes, byteTime float64       // their sizes, and their sizes times their times
	largest         int
	least           time.Duration // of their times

	recent  [samples]span // the last ones outside of a probe, newest first
	fresh   int           // how many have ended since the last probe
	probeAt time.Duration
	found   time.Duration // what the last probe has measured
	slowAt  time.Duration // end of the first of the slow requests that have come last; 0 if the last one was not slow
	doubtAt time.Duration // from then on, one slow request is a reason for a probe
	loaded  float64       // the rate that the last request from outside of a probe has seen, with the bytes ahead of it
	guessed bool          // the latency is that of a slow request
	probe
}

// span is what a kind has seen in one measurement of the rate.
type span struct {
	rate   int64         // of both kinds together
	took   time.Duration // mean time of a byte in the device; 0 if the kind has left the device idle
	least  time.Duration // time of its quickest request
	single bool          // it has had about one request in flight
}

// queued reports whether the requests of the span have waited in the device.
func (s span) queued(latency time.Duration) bool { return s.took > latency*3/2 }

// full reports whether the device has set the rate of the span. Stalls and the waits for a journal delay only some requests, so all of
// them must have waited, or most of them for long.
func (s span) full(latency time.Duration) bool {
	return s.least > latency*5/4 || s.took > samples*latency
}

// New returns the model of an unknown device. now reads a monotonic clock.
func New(now func() time.Duration) *Model {
	m := &Model{now: now, spanAt: now()}
	m.rate.Store(firstRate)
	for k := range m.kinds {
		m.kinds[k].due.Store(true)
		m.kinds[k].fill.Store(firstFill)
	}
	return m
}

// Rate returns the bytes a second that the device can serve.
func (m *Model) Rate() int64 {
	if m == nil {
		return firstRate
	}
	return m.rate.Load()
}

// Latency returns the time of a request that waits behind no other of its kind. It is too high until the first probe, and 0 before the
// first request.
func (m *Model) Latency(k Kind) time.Duration {
	if m == nil {
		return 0
	}
	return time.Duration(m.kinds[k].latency.Load())
}

// Copied notes that so many of the bytes of Others, which End has counted, follow from commits.
func (m *Model) Copied(bytes int) { m.copied.Add(uint64(bytes)) }

// Served returns the bytes that the device has served.
func (m *Model) Served() uint64 { return m.served() }

// Unrelated returns the bytes that the device has served, without commits and the writes that follow from them.
func (m *Model) Unrelated() uint64 {
	if m == nil {
		return 0
	}
	copied := m.copied.Load()
	return m.kinds[Others].served() - copied
}

// RateFor returns the part of the rate that is left to a kind. Commits leave room only for the writes that they cause.
func (m *Model) RateFor(k Kind) int64 {
	if m == nil {
		return firstRate
	}
	rate, taken := m.rate.Load(), m.copyRate.Load()
	if k == Others {
		taken = m.kinds[Commits].rate.Load()
	}
	return max(rate-taken, rate/leastShare)
}

// Limit returns the bytes in flight with which a request takes the target time. That must be well above one and a half latencies, so that
// a device that is full shows a queue. Only the part of the rate counts that the device has shown with its present latency.
func (m *Model) Limit(k Kind, target time.Duration) int64 {
	if m != nil && m.kinds[k].eager.Load() {
		target *= 2
	}
	return int64(float64(m.RateFor(k)) * m.proven(k) * target.Seconds())
}

// Busy reports whether a request is in flight.
func (m *Model) Busy(k Kind) bool { return m.kinds[k].outstanding() != 0 }

func (t *traffic) outstanding() int64 {
	completed := t.completed.Load()
	return int64(t.submitted.Load() - completed)
}

// served returns the bytes that the device has served. During a Shrink it is too high, never too low.
func (t *traffic) served() uint64 {
	spared := t.spared.Load()
	return t.completed.Load() - spared
}

// InFlight returns the mean of the bytes that the device has lately had.
func (m *Model) InFlight(k Kind) int64 { return m.kinds[k].inFlight.Load() }

// Idle reports whether the device has lately served less than the least share of its rate.
func (m *Model) Idle() bool {
	return m != nil && m.kinds[Commits].rate.Load()+m.kinds[Others].rate.Load() < m.Rate()/leastShare
}

// Request is a request in flight.
type Request struct {
	kind  Kind
	bytes int
	since time.Duration
	from  uint64 // Model.served at its start
	ahead int64  // bytes of both kinds in flight at its start, with its own
}

// Bytes returns the size of the request.
func (r Request) Bytes() int { return r.bytes }

// Since returns when the request has begun.
func (r Request) Since() time.Duration { return r.since }

// Begin notes that a request goes to the device. End or Drop must follow, unless the device fails.
func (m *Model) Begin(k Kind, bytes int) Request {
	m.kinds[k].submitted.Add(uint64(bytes))
	return Request{k, bytes, m.now(), m.served(), m.outstanding()}
}

func (m *Model) outstanding() int64 {
	return m.kinds[Commits].outstanding() + m.kinds[Others].outstanding()
}

func (m *Model) served() uint64 { return m.kinds[Commits].served() + m.kinds[Others].served() }

// Shrink returns a request of which the device gets only so many bytes, because the others are in the page cache. They would pass for a
// higher rate, and a request without any for a shorter latency.
func (m *Model) Shrink(r Request, bytes int) Request {
	if spared := r.bytes - max(bytes, 0); spared > 0 {
		m.kinds[r.kind].completed.Add(uint64(spared))
		m.kinds[r.kind].spared.Add(uint64(spared))
		r.bytes -= spared
	}
	return r
}

// Drop ends a request whose time says nothing about the device.
func (m *Model) Drop(r Request) { m.kinds[r.kind].completed.Add(uint64(r.bytes)) }

// End notes that a request is done, and returns the present time.
func (m *Model) End(r Request) (now time.Duration) {
	m.Drop(r)
	if now = m.now(); r.bytes == 0 || !m.mu.TryLock() {
		return now
	}
	defer m.mu.Unlock()
	t, took := &m.kinds[r.kind], now-r.since
	if t.latency.Load() == 0 {
		t.latency.Store(int64(took))
		if r.ahead <= int64(r.bytes) && (r.kind == Others || r.bytes <= ProbeBytes) { // it has met no queue, and is no whole backlog of commits
			t.fill.Store(max(firstFill, bytesIn(took, m.Rate())))
		}
	}
	t.busy, t.bytes, t.byteTime = t.busy+took, t.bytes+float64(r.bytes), t.byteTime+float64(r.bytes)*float64(took)
	if t.largest == 0 || took < t.least {
		t.least = took
	}
	t.largest = max(t.largest, r.bytes)
	m.proveLatency(r, now)
	m.noteSlow(r, now)
	if m.kinds[Commits].probing.Load() || m.kinds[Others].probing.Load() {
		m.advanceProbes(r, now)
	}
	if length := now - m.spanAt; length >= spanMin && length >= samples*max(m.kinds[Commits].took(), m.kinds[Others].took()) {
		m.endSpan(now, length)
	}
	return now
}

// transfer returns the time that the device needs for so many bytes.
func (m *Model) transfer(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / float64(max(m.Rate(), 1)) * float64(time.Second))
}

// noteSlow raises the latency without a whole probe, which would take seconds on a device that has become very slow. A request is slow if it
// takes far longer than the latency and the bytes that the device has served meanwhile explain. Two in a row decide, unless one stall
// may have met both. The cause may also be a lower rate, so the first one makes a probe due, and the second can then prove the latency.
// A guess is made only once until a probe has told. mu must be held.
func (m *Model) noteSlow(r Request, now time.Duration) {
	t, took, queue := &m.kinds[r.kind], now-r.since, m.transfer(max(int64(m.served()-r.from), 0))
	switch {
	case t.guessed || took < Long+samples*(m.Latency(r.kind)+queue):
		t.slowAt = 0
	case t.slowAt == 0:
		if t.slowAt = now; now >= t.doubtAt && !t.probing.Load() {
			t.due.Store(true)
		}
		t.doubtAt = now + probeGap
	case r.since >= t.slowAt && (r.since >= t.from || !t.probing.Load()):
		t.latency.Store(int64(took - queue))
		t.guessed, t.recent, t.fresh = true, [samples]span{}, 0
		t.probeAt = now + recheckGap // ProbeLimit needs a rate from after the collapse
		t.due.Store(false)
		t.probing.Store(false)
	}
}

// took returns the mean time of a byte in the present span. Model.mu must be held.
func (t *traffic) took() time.Duration { return time.Duration(t.byteTime / max(t.bytes, 1)) }

// queued returns the highest rate of the recent spans, and whether requests have waited in the device during all of them. Model.mu must
// be held.
func (t *traffic) queued() (rate int64, queued bool) {
	latency, queued := time.Duration(t.latency.Load()), true
	for _, s := range t.recent {
		rate, queued = max(rate, s.rate), queued && (s.queued(latency) || s.rate == 0)
	}
	return rate, queued && rate > 0
}

// endSpan takes a sample of the rate, and finds the probes that are due. mu must be held.
func (m *Model) endSpan(now, length time.Duration) {
	var rate int64
	for k := range m.kinds {
		t := &m.kinds[k]
		served := max(t.served(), t.spanFrom)
		t.rate.Store(int64(float64(served-t.spanFrom) / length.Seconds()))
		t.spanFrom, rate = served, rate+t.rate.Load()
	}
	copied := m.copied.Load()
	m.copyRate.Store(int64(float64(copied-m.copiedFrom) / length.Seconds()))
	m.spanAt, m.copiedFrom = now, copied
	rises := rate > m.rate.Load()*5/4
	if rate > m.rate.Load() {
		m.rate.Store(rate)
	}
	for k := range m.kinds {
		t, s := &m.kinds[k], span{rate: rate}
		t.inFlight.Store(int64(t.byteTime / float64(length)))
		if t.busy > length/2 {
			s.took, s.least, s.single = t.took(), t.least, t.inFlight.Load() <= int64(t.largest)
		}
		if !t.probing.Load() {
			if t.bytes > 0 {
				t.latency.Store(min(t.latency.Load(), int64(t.took())))
			}
			grows := m.learnFill(Kind(k), rate)
			copy(t.recent[1:], t.recent[:])
			t.recent[0], t.fresh = s, t.fresh+1
			t.eager.Store(t.eager.Load() && (t.fresh < 2 || rises || grows))
			best, queued := t.queued()
			t.due.Store(t.due.Load() || s.took > 0 && now >= t.probeAt || queued && t.fresh >= samples && best < m.rate.Load()/2)
		}
		t.busy, t.bytes, t.byteTime, t.largest = 0, 0, 0, 0
	}
}
