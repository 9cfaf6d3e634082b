package copyrate

import "time"

// throttle finds the rate of copying that producers do not notice. It compares their mean latency in each second with that
// of the seconds without copying. The zero value has no limit.
type throttle struct {
	rate     float64       // bytes per second; 0 means no limit
	baseline time.Duration // 0 until it is known
	probing  bool          // copying is held, so that the baseline can be measured
	quiet    int           // seconds in a row without producers
}

// sample is what a node has done in one second.
type sample struct {
	produces        uint64
	took            time.Duration // of all these requests together
	copying, urgent bool
}

const (
	// The lowest rates, in bytes per second: of balance and drains, and of repair and relief.
	rateFloor   = 8 << 20
	urgentFloor = 32 << 20
	rateMax     = 4 << 30
	// Copying stops for the first probeSeconds of each minute. The nodes' clocks make them all stop at about the same time.
	probeSeconds = 2
	// The limit ends after quietSeconds without a Produce request.
	quietSeconds = 2
)

// adjust takes the sample of the second before now, which is in Unix time.
func (t *throttle) adjust(s sample, now int64) {
	probed := t.probing
	t.probing = false
	if s.produces == 0 {
		if t.quiet++; t.quiet >= quietSeconds {
			t.rate = 0
		}
		return
	}
	t.quiet = 0
	latency, floor := s.took/time.Duration(s.produces), float64(rateFloor)
	if s.urgent {
		floor = urgentFloor
	}
	switch {
	case t.rate == 0: // the sample may include copying without a limit
	case probed:
		t.baseline = latency
	case !s.copying:
		if t.rate /= 2; t.baseline == 0 || latency < t.baseline {
			t.baseline = latency
		}
		t.baseline += (latency - t.baseline) / 8
	case t.baseline == 0 || latency > t.baseline+max(t.baseline/4, time.Millisecond):
		t.rate /= 2
	default:
		t.rate *= 1.1
	}
	t.rate = min(max(t.rate, floor), rateMax)
	t.probing = s.copying && (now%60 < probeSeconds || t.baseline == 0)
}

// limit returns the rate in bytes per second, 0 for no limit, or Held.
func (t *throttle) limit() int64 {
	if t.probing {
		return Held
	}
	return int64(t.rate)
}
