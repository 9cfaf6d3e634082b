package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/internal/gate"
	"millrace/engine/segments"
)

// Consumers read short kept batches one by one, which is slower than reading a segment. Keeping them pays only where the disk could not
// write them twice. With KeepOptions.OnDemand the engine therefore measures what a byte of background writes costs on its device, and
// copies short batches while that takes little of the device's time. All shards share the device, and so the choice.
//
// In doubt the producers win. Every load begins with keeping, on a new broker and after a pause, so a burst never waits for a
// measurement. A load that has needed keeping for some seconds gets it through calm stretches of minutes.
//
// The cost comes from the first WAL files of a load, which are always copied, and from the zeros of new files.

const (
	// longBatch is the size from which on a batch is kept whatever the demand is. It is a little below 64 KiB, a usual batch.size.
	longBatch = 60_000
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
	// of the accepted bytes, because the small writes of stubs say nothing about the cost of copies.
	costBytesMin = 2 << 20
	costShare    = 8
	// costBytesPast is the weight of all earlier measurements beside a new one, so that one slow write does not decide.
	costBytesPast = 128 << 20
)

// writeCounts is the counters of a device at one time.
type writeCounts struct {
	at                time.Time
	accepted, written uint64 // bytes of the WAL and of background writes
	writing           uint64 // nanoseconds of background writes
	keepable          uint64 // accepted bytes of batches that may be kept
}

// device is the load of all shards on the disk of the data directory.
type device struct {
	gate        *gate.Gate            // nil in a simulation
	writes      segments.DeviceWrites // in the background
	copiesShort atomic.Bool           // the result of demand

	mu     sync.Mutex // guards demand; only the lock of writes is taken inside
	demand demand
}

// judgeDemand decides anew whether short batches are kept. The keeper of every shard calls it.
func (e *Engine) judgeDemand() {
	d := &e.device
	d.mu.Lock()
	defer d.mu.Unlock()
	now := writeCounts{at: e.now()}
	now.written, now.writing = d.writes.Load()
	for _, s := range e.shards {
		now.accepted += s.stats.walBytes.Load()
		now.keepable += s.stats.keepableBytes.Load()
	}
	d.copiesShort.Store(!d.demand.observe(now, float64(e.o.Keep.BytesPerSecond)/slowerTimes))
}

// demand decides whether short batches are kept. The zero value keeps them.
type demand struct {
	last      writeCounts
	cost      float64 // seconds of background writes for each byte
	costBytes float64 // the bytes from which cost is known
	costRate  float64 // accepted bytes a second while they were written
	measured  time.Time
	pressed   time.Time     // when copying last needed keepAbove of the time
	hold      time.Duration // for how long after that nothing is copied
	calm      int           // measurements in a row that ask for copying
	copies    bool
}

// observe takes the device's counters, and reports whether to keep short batches. A load pauses while it has fewer than
// pauseBelow keepable bytes a second.
func (d *demand) observe(now writeCounts, pauseBelow float64) bool {
	elapsed := now.at.Sub(d.last.at)
	if elapsed >= 0 && elapsed < demandTick {
		return !d.copies
	}
	accepted, written := float64(now.accepted-d.last.accepted), float64(now.written-d.last.written)
	writing, seconds := time.Duration(now.writing-d.last.writing).Seconds(), elapsed.Abs().Seconds()
	paused := float64(now.keepable-d.last.keepable) < pauseBelow*seconds
	d.last = now
	if !paused && written >= max(costBytesMin, accepted/costShare) {
		d.measure(written, writing, accepted/seconds, now.at)
	}
	calmFor := now.at.Sub(d.pressed).Abs()
	if paused || calmFor >= holdMax {
		d.hold = 0
	}
	// A cost from a much higher load overstates the present one, unless the disk has become the limit since.
	known := d.knowsCost(now.at) && (accepted/seconds >= d.costRate/2 || writing/seconds > keepAbove)
	// Background writes that fill the time slow the producers down, so that the accepted bytes understate the need. But
	// such a second does not end copying, which comes in bursts at any rate.
	needed, busy := accepted*d.cost/seconds, writing/seconds
	switch {
	case paused:
		d.copies, d.calm = false, 0
	case known && needed > keepAbove:
		d.copies, d.calm = false, 0
		d.pressed, d.hold = now.at, min(2*max(d.hold, demandTick), holdMax)
	case known && max(needed, busy) >= copyBelow:
		d.calm = 0
	default:
		d.calm++
		d.copies = d.copies || d.calm >= copyTicks && calmFor >= d.hold
	}
	return !d.copies
}

func (d *demand) knowsCost(now time.Time) bool {
	return d.costBytes > 0 && now.Sub(d.measured).Abs() <= costLife
}

// measure adds background writes to the mean cost.
func (d *demand) measure(bytes, seconds, rate float64, now time.Time) {
	var past float64
	if d.knowsCost(now) {
		past = min(d.costBytes, costBytesPast)
	}
	d.costBytes, d.measured = past+bytes, now
	d.cost = (d.cost*past + seconds) / d.costBytes
	d.costRate = (d.costRate*past + rate*bytes) / d.costBytes
}
