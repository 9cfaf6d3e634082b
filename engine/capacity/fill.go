package capacity

import "time"

// Requests take longer if the latency has risen, and also if the rate has fallen. The product of an old rate and a latency that is
// really a queue would lift the limit when the device can least bear it. So the limit follows from traffic.fill, which a longer latency
// alone does not raise. It rises in two ways:
//
//   - The device serves more bytes within a measured latency (learnFill).
//   - A request takes long although the bytes beside it cannot explain that at any rate that the device may have (proveLatency).

// firstFill is the guess for traffic.fill, which is that of a device with firstRate and a latency of 4 ms.
const firstFill = 400e3

func bytesIn(d time.Duration, rate int64) int64 { return int64(float64(rate) * d.Seconds()) }

// proven returns the share of the rate that the device has shown with the present latency of a kind.
func (m *Model) proven(k Kind) float64 {
	if m == nil {
		return 1
	}
	if fill, whole := m.kinds[k].fill.Load(), bytesIn(m.Latency(k), m.Rate()); fill < whole {
		return float64(fill) / float64(whole)
	}
	return 1
}

// learnFill takes the rate of a span, and reports whether the fill has grown much. A guessed latency includes the queue, so it teaches
// nothing. mu must be held.
func (m *Model) learnFill(k Kind, rate int64) (grows bool) {
	t, latency := &m.kinds[k], m.Latency(k)
	if t.guessed || latency == 0 {
		return false
	}
	t.long.Store(t.long.Load() && latency > Long)
	before := t.fill.Load()
	t.fill.Store(min(max(before, bytesIn(latency, rate)), bytesIn(latency, m.Rate())))
	return t.fill.Load() > before*5/4 && m.proven(k) < 1
}

// proveLatency takes a request that is done. The time of a probe's request is latency, except for twice the time that the bytes beside
// it need at the rate from before the probe. That rate may be from before a collapse, so beside many bytes only a request counts that
// confirms an earlier probe. mu must be held.
func (m *Model) proveLatency(r Request, now time.Duration) {
	t, took := &m.kinds[r.kind], now-r.since
	if !t.probing.Load() || r.since < t.began {
		t.loaded = float64(r.ahead) / max(took, 1).Seconds()
		return
	}
	beside, rate := int64(m.served()-r.from)+m.outstanding(), t.loaded
	if beside >= ProbeBytes {
		if t.guessed || t.probeAt == 0 || took > m.Latency(r.kind)*3/2 {
			return
		}
		rate = min(rate, float64(t.recent[0].rate))
	}
	if r.since >= t.from && rate > 0 {
		latency := took - time.Duration(2*float64(beside)/rate*float64(time.Second))
		t.fill.Store(max(t.fill.Load(), bytesIn(latency, m.Rate())))
		t.long.Store(t.long.Load() || latency > Long)
	}
}
