package capacity

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A probe leaves the device idle for about two latencies. The next one is due after probeGap, or after recheckGap if it was the first
// or has found another latency, because a stall may have spoilt it.
const probeGap, recheckGap = 3 * time.Second, time.Second

// ProbeBytes is the size into which work should be cut during a probe.
const ProbeBytes = 64 << 10

// probe is a measurement of the latency of one kind.
type probe struct {
	drained uint64 // what the kind has completed once its requests from before the last probe of either kind are done
	began   time.Duration
	from    time.Duration // when both kinds were drained; the requests that begin later count
	// The times of the requests of up to ProbeBytes, and of the larger ones, which count only if there are no others.
	small, large []time.Duration
}

// restart drops the samples, and takes new ones once the kind has completed so many bytes.
func (p *probe) restart(drained uint64, now time.Duration) {
	*p = probe{drained, now, math.MaxInt64, p.small[:0], p.large[:0]}
}

// Probe begins a probe if one is due. A regulator calls it before it decides on a request, with the bytes that it has let pass and that
// are not done.
func (m *Model) Probe(k Kind, outstanding int64) {
	if m == nil {
		return
	}
	if m.noteLimited(k, true); !m.kinds[k].due.Load() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t, other, now := &m.kinds[k], &m.kinds[1-k], m.now()
	if !t.due.Swap(false) {
		return
	}
	t.restart(max(t.submitted.Load(), t.completed.Load()+uint64(max(outstanding, 0))), now)
	t.probing.Store(true)
	if !other.probing.Load() {
		t.rateBefore.Store(t.rate.Load())
		other.rateBefore.Store(other.rate.Load())
		other.drained = other.submitted.Load()
		if other.fresh > 0 && other.recent[0].took > 0 {
			other.due.Store(true) // one pause of the device serves both
		}
	}
	// There is time for the queue to drain, and for the samples.
	m.yieldUntil.Store(int64(now + max(spanMin, 2*samples*max(t.recent[0].took, other.recent[0].took, m.Latency(k)))))
	m.noteDrained(k, now)
}

// ProbeLimit returns the bytes that may be in flight while Probing is true. It is 0 unless the latency is proven to be Long. Then a pause
// would stop the clients for seconds, so they keep less than half of their rate instead. A queue that only looks like such a latency must
// drain, or the probe would measure it again.
func (m *Model) ProbeLimit(k Kind) int64 {
	if !m.kinds[k].long.Load() {
		return 0
	}
	rate := cmp.Or(m.kinds[k].rateBefore.Load(), m.Rate()/leastShare)
	return int64(float64(rate) * max(m.Latency(k)-Long, 0).Seconds() / 2)
}

// Abandon puts off the probe of a kind. A regulator calls it when it lets everything pass, which would spoil the samples.
func (m *Model) Abandon(k Kind) {
	if m == nil {
		return
	}
	if m.noteLimited(k, false); m.kinds[k].probing.Load() && m.kinds[k].probing.Swap(false) {
		m.kinds[k].due.Store(true)
	}
}

// Limited reports whether the regulator of a kind holds requests back at present.
func (m *Model) Limited(k Kind) bool { return m != nil && m.kinds[k].limited.Load() }

// noteLimited writes only a change, because all shards of the device read the value.
func (m *Model) noteLimited(k Kind, limited bool) {
	if m.kinds[k].limited.Load() != limited {
		m.kinds[k].limited.Store(limited)
	}
}

// Probing reports whether a regulator must keep to ProbeLimit, because a latency is being measured. It makes way for the probe
// of the other kind only while that has a request in flight.
func (m *Model) Probing(k Kind) bool {
	return m != nil && (m.kinds[k].probing.Load() || m.kinds[1-k].probing.Load() && m.Busy(1-k) && m.now() < time.Duration(m.yieldUntil.Load()))
}

// noteDrained lets the probe of a kind take samples once the device has served what it had at the start. mu must be held.
func (m *Model) noteDrained(k Kind, now time.Duration) {
	t, other := &m.kinds[k], &m.kinds[1-k]
	if t.completed.Load() >= t.drained && (other.completed.Load() >= other.drained || now >= time.Duration(m.yieldUntil.Load())) {
		t.from = min(t.from, now)
	}
}

// advanceProbes takes a request that is done. One commit ends a probe if it confirms the latency. A large one confirms no guess, which
// may be its own transfer at a rate that has fallen. Other requests need several, because only the later ones show what they cost each
// other. mu must be held.
func (m *Model) advanceProbes(r Request, now time.Duration) {
	t, took, known := &m.kinds[r.kind], now-r.since, m.Latency(r.kind)
	if r.bytes <= ProbeBytes && r.since > t.began { // no backlog is left; the regulator may have counted bytes that were done already
		t.drained = min(t.drained, t.submitted.Load())
	}
	m.noteDrained(Commits, now)
	m.noteDrained(Others, now)
	if !t.probing.Load() || r.since < t.from {
		return
	}
	if r.bytes <= ProbeBytes {
		t.small = append(t.small, took)
	} else {
		t.large = append(t.large, took)
	}
	switch {
	case r.kind == Commits && t.probeAt > 0 && (!t.guessed || r.bytes <= ProbeBytes) && (took-m.transfer(int64(r.bytes))-known).Abs() < known/8:
		m.endProbe(t, known, now)
	case len(t.small) < samples && len(t.small)+len(t.large) < 2*samples:
	case len(t.small) > 0:
		m.endProbe(t, median(t.small), now)
	default:
		m.endProbe(t, median(t.large), now)
	}
}

func median(times []time.Duration) time.Duration {
	slices.Sort(times)
	return times[len(times)/2]
}

// leavesRoom reports whether more in flight might have made the device faster: its requests have hardly waited, or have run one at a
// time with a latency that matters.
func (s span) leavesRoom(latency time.Duration) bool {
	return s.took > 0 && (!s.queued(latency) || s.single && s.took < 4*latency)
}

// endProbe takes the new latency, which tells whether the device or the limit had set the recent rate. If the device has had
// less than the limit should give it, the probe goes on in the other direction. mu must be held.
func (m *Model) endProbe(t *traffic, latency, now time.Duration) {
	if t == &m.kinds[Others] { // pieces that happen to be neighbours save a seek, so the next probe must confirm half the time
		latency, t.found = max(latency, min(t.found, 2*latency)), latency
	}
	before := time.Duration(t.latency.Swap(int64(latency)))
	if t.long.Load() && before > max(Long, latency*3/2) { // ProbeLimit was too high, and is lower now
		t.restart(t.submitted.Load(), now)
		return
	}
	if rate, queued := t.queued(); queued && t.recent[0].full(latency) {
		m.rate.Store(rate)
	}
	t.eager.Store(latency <= before*5/4 && t.recent[0].leavesRoom(latency)) // against a longer latency, a new queue looks like room
	gap := probeGap
	if t.probeAt == 0 || t.guessed || max(before, latency) > min(before, latency)*3/2 {
		gap = recheckGap
	}
	t.fresh, t.guessed, t.probeAt = 0, false, now+gap
	t.probing.Store(false)
}
