package engine

import (
	"time"
)

// Consumers read short kept batches one by one, which is slower than reading a segment. Keeping them pays only where the disk could not
// write them twice. With KeepOptions.OnDemand a shard therefore copies them, and measures what a byte of its background writes costs.
// It keeps them while copying what arrives would take most of the time.
//
// The zeros of new WAL files count as background writes. So a new broker knows the cost before it has copied anything.

const (
	// longBatch is the size from which on a batch is kept whatever the demand is. It is a little below 64 KiB, a usual batch.size.
	longBatch = 60_000
	// demandTick is the time over which the demand is measured.
	demandTick = time.Second
	// Short batches are kept when copying has needed keepAbove of the time, and copied again when it would have needed less than
	// copyBelow in copyTicks measurements in a row.
	keepAbove, copyBelow = 0.7, 0.5
	copyTicks            = 2
	// costLife is how long the measured cost is trusted. Then the shard copies again to measure it.
	costLife = 5 * time.Minute
	// costBytesMin is the least that a measurement of the cost must have written.
	costBytesMin = 2 << 20
	// costBytesPast is the weight of all earlier measurements beside a new one, so that one slow write does not decide.
	costBytesPast = 128 << 20
)

// demand decides whether a shard keeps short batches. Only the keeper uses it.
type demand struct {
	last       writeCounts
	cost       float64 // seconds of background writes for each byte
	costBytes  float64 // the bytes from which cost is known
	measured   time.Time
	calm       int // measurements in a row that ask for copying
	keepsShort bool
	hasKept    bool
}

// writeCounts is a shard's counters at one time.
type writeCounts struct {
	at                time.Time
	accepted, written uint64 // bytes of the WAL and of background writes
	writing           uint64 // nanoseconds of background writes
}

func (s *Shard) writeCounts(now time.Time) writeCounts {
	copies, zeros := &s.stats.segmentWrites, &s.stats.zeroWrites
	return writeCounts{now, s.stats.walBytes.Load(), copies.Bytes.Load() + zeros.Bytes.Load(), copies.Nanos.Load() + zeros.Nanos.Load()}
}

// observe takes the shard's counters, and reports whether it should keep short batches.
func (d *demand) observe(now writeCounts) bool {
	elapsed := now.at.Sub(d.last.at)
	if elapsed >= 0 && elapsed < demandTick {
		return d.keepsShort
	}
	accepted, written := float64(now.accepted-d.last.accepted), float64(now.written-d.last.written)
	writing, seconds := time.Duration(now.writing-d.last.writing).Seconds(), elapsed.Abs().Seconds()
	d.last = now
	if !d.keepsShort && written >= costBytesMin {
		d.measure(written, writing, now.at)
	}
	needed, busy := accepted*d.cost/seconds, writing/seconds
	switch known := d.knowsCost(now.at); {
	case !d.keepsShort:
		// The zeros of a new shard slow its producers down, so the accepted bytes understate the need until it has tried keeping.
		// Later a busy second proves nothing: the copying comes in bursts at any rate.
		d.keepsShort, d.calm = known && (needed > keepAbove || !d.hasKept && busy > keepAbove), 0
		d.hasKept = d.hasKept || d.keepsShort
	case max(needed, busy) < copyBelow || !known:
		d.calm++
		d.keepsShort = d.calm < copyTicks
	default:
		d.calm = 0
	}
	return d.keepsShort
}

func (d *demand) knowsCost(now time.Time) bool {
	return d.costBytes > 0 && now.Sub(d.measured).Abs() <= costLife
}

// measure adds background writes to the mean cost.
func (d *demand) measure(bytes, seconds float64, now time.Time) {
	var past float64
	if d.knowsCost(now) {
		past = min(d.costBytes, costBytesPast)
	}
	d.costBytes, d.measured = past+bytes, now
	d.cost = (d.cost*past + seconds) / d.costBytes
}
