package tune

import "time"

const (
	// demandTick is the time over which the demand is measured.
	demandTick = time.Second
	// Short batches are kept when copying needs keepAbove of the time, and copied when it would have needed less than
	// copyBelow in copyTicks measurements in a row.
	keepAbove, copyBelow = 0.7, 0.5
	copyTicks            = 2
	// holdMax bounds how long keeping outlasts the demand. Each measurement above keepAbove doubles that time, so that
	// producers that catch up after one stall do not slow the consumers of the next minutes.
	holdMax = 5 * time.Minute
	// costLife is how long the measured cost is trusted. Then the engine copies again to measure it.
	costLife = 5 * time.Minute
	// costBytesMin is the least that a measurement of the cost must have written. It must also have written 1/costShare
	// of the accepted bytes, because the small writes of stubs say nothing about the cost of copies. That does not hold for the
	// first measurement of a load, which has the copies of a WAL file.
	costBytesMin = 1 << 20
	costShare    = 8
	// costBytesPast is the weight of all earlier measurements beside a new one, so that one slow write does not decide.
	costBytesPast = 128 << 20
	// Commits queue at a device if they take queuedLatencies times its latency and queuedMin on average, and together queuedShare of the time.
	queuedLatencies, queuedMin, queuedShare = 4, 10 * time.Millisecond, 0.8
)

// Counts is the counters of a device at one time.
type Counts struct {
	At                time.Time
	Accepted, Written uint64 // bytes of the WAL and of background writes
	Writing           uint64 // nanoseconds of background writes
	Keepable          uint64 // accepted bytes of batches that may be kept
	Commits           uint64
	CommitTime        time.Duration // of all commits together
	Latency           time.Duration // the time of a commit on the idle device, which is no counter
}

// queuedSince reports whether commits have waited in a queue at the device all the time. That shows a full device also if others write
// to it, whose share the cost of the own writes lacks.
func (c Counts) queuedSince(last Counts) bool {
	took := c.CommitTime - last.CommitTime
	return took.Seconds() >= queuedShare*c.At.Sub(last.At).Abs().Seconds() &&
		took >= time.Duration(c.Commits-last.Commits)*max(queuedLatencies*c.Latency, queuedMin)
}

// Demand decides whether short batches are kept. The zero value keeps them. It is not safe for concurrent use.
type Demand struct {
	last      Counts
	cost      float64 // seconds of background writes for each byte
	costBytes float64 // the bytes from which cost is known
	costRate  float64 // accepted bytes a second while they were written
	measured  time.Time
	pressed   time.Time     // when copying last needed keepAbove of the time
	hold      time.Duration // for how long after that nothing is copied
	calm      int           // measurements in a row that ask for copying
	copies    bool
	sampled   bool // the cost was measured since the last pause
}

// Observe takes the device's counters, and reports whether to keep short batches. A load pauses while it has fewer than
// pauseBelow keepable bytes a second.
func (d *Demand) Observe(now Counts, pauseBelow float64) bool {
	elapsed := now.At.Sub(d.last.At)
	if elapsed >= 0 && elapsed < demandTick {
		return !d.copies
	}
	accepted, written := float64(now.Accepted-d.last.Accepted), float64(now.Written-d.last.Written)
	writing, seconds := time.Duration(now.Writing-d.last.Writing).Seconds(), elapsed.Abs().Seconds()
	paused := float64(now.Keepable-d.last.Keepable) < pauseBelow*seconds
	queued := now.queuedSince(d.last)
	d.last = now
	if paused {
		d.sampled = false
	} else if written >= costBytesMin && (!d.sampled || written >= accepted/costShare) {
		d.measure(written, writing, accepted/seconds, now.At)
		d.sampled = true
	}
	calmFor := now.At.Sub(d.pressed).Abs()
	if paused || calmFor >= holdMax {
		d.hold = 0
	}
	// A cost from a much higher load overstates the present one, unless the disk has become the limit since.
	known := d.knowsCost(now.At) && (accepted/seconds >= d.costRate/2 || writing/seconds > keepAbove)
	// Background writes that fill the time slow the producers down, so that the accepted bytes understate the need. But
	// such a second does not end copying, which comes in bursts at any rate.
	needed, busy := accepted*d.cost/seconds, writing/seconds
	switch {
	case paused:
		d.copies, d.calm = false, 0
	case known && needed > keepAbove, queued:
		d.copies, d.calm = false, 0
		d.pressed, d.hold = now.At, min(2*max(d.hold, demandTick), holdMax)
	case known && max(needed, busy) >= copyBelow:
		d.calm = 0
	default:
		d.calm++
		d.copies = d.copies || d.calm >= copyTicks && calmFor >= d.hold
	}
	return !d.copies
}

func (d *Demand) knowsCost(now time.Time) bool {
	return d.costBytes > 0 && now.Sub(d.measured).Abs() <= costLife
}

// measure adds background writes to the mean cost.
func (d *Demand) measure(bytes, seconds, rate float64, now time.Time) {
	var past float64
	if d.knowsCost(now) {
		past = min(d.costBytes, costBytesPast)
	}
	d.costBytes, d.measured = past+bytes, now
	d.cost = (d.cost*past + seconds) / d.costBytes
	d.costRate = (d.costRate*past + rate*bytes) / d.costBytes
}
