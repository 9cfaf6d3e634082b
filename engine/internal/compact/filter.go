package compact

import (
	"fmt"

	"millrace/engine/batch"
)

// growthMax bounds by how much a batch may grow when it is written again, and with it the memory for the result.
// A producer's compressor may have found repetitions that ours does not.
const growthMax = 64 << 20

// filter decides what stays of a batch. The result is b itself, or in j.out, or empty.
func (j *job) filter(b []byte, h *batch.Header, lastOfGroup bool) ([]byte, batch.FilterResult) {
	now := j.now.UnixMilli()
	passed := j.removesDeletions(h)
	// A replica that copies this log learns the epochs from the batches alone, and may lead others that have all of them.
	beginsEpoch := h.LeaderEpoch != j.epoch
	j.epoch = h.LeaderEpoch
	o := batch.FilterOptions{
		RetainEmpty:         lastOfGroup || beginsEpoch || j.isNewestOfProducer(h) || j.keepsTrace(h),
		DeleteHorizonMillis: now + j.cfg.DeleteRetentionMillis, // negative after an overflow, which means none
		MaxUncompressed:     batch.NoLimit,
		SizeMax:             len(b) + growthMax,
	}
	if h.NextOffset() > j.end || j.skipped {
		o.DeleteHorizonMillis = 0 // its tombstones have not deleted anything yet
	}
	if h.IsControl() {
		empty := j.txns.control(h, b)
		if !empty {
			o.DeleteHorizonMillis = 0
		}
		// Removing an abort marker removes its transaction from the index, and the original batches would pass for
		// committed. So the marker stays while the ring may have any.
		drop := empty && passed && h.BaseOffset < j.ring
		o.Keep = func(*batch.Record) bool { return !drop }
	} else {
		aborted := j.txns.data(h)
		o.RemoveAll = h.NumRecords > 0 && j.keys.countReplaced(h.BaseOffset, h.NextOffset()) == int(h.NumRecords)
		o.Keep = func(r *batch.Record) bool {
			offset := h.BaseOffset + int64(r.OffsetDelta)
			switch {
			case aborted:
				return false
			case offset >= j.end:
				return true // the map has no newer keys
			case r.Key == nil:
				return false
			case j.keys.hasNewer(r.Key, offset):
				return false
			default:
				return !r.IsTombstone() || !passed
			}
		}
	}
	kept, res, err := batch.Filter(j.out[:0], b, o)
	if most := j.w.o.BatchBytes; len(kept) > most && len(b) <= most {
		// The horizon makes timestamps longer, and replicas of earlier versions could not take the batch. Without it
		// the tombstones stay.
		o.DeleteHorizonMillis = 0
		kept, res, err = batch.Filter(kept[:0], b, o)
	}
	if err != nil {
		// Usually the records are from a version that did not check them.
		if !j.unfiltered {
			j.warn("the batch at offset %d is not compacted, and all tombstones and transaction markers after it are retained: %v", h.BaseOffset, err)
		}
		j.unfiltered = true
		return b, batch.FilterResult{}
	}
	if res.Written {
		j.noteTrace(h, res.Kept)
	}
	if !res.Changed {
		return b, res
	}
	j.out = kept
	return kept, res
}

// warn reports why the job keeps records that are due for removal, unless that was done for this log a short time ago.
func (j *job) warn(format string, args ...any) {
	j.w.mu.Lock()
	due := !j.now.Before(j.state.warnAt)
	if due {
		j.state.warnAt = j.now.Add(warnPause)
	}
	j.w.mu.Unlock()
	if due {
		j.w.o.Warn("compaction of %s: %s", j.list, fmt.Sprintf(format, args...))
	}
}

// isNewestOfProducer reports whether the newest sequence or epoch of the producer is known by this batch.
func (j *job) isNewestOfProducer(h *batch.Header) bool {
	if !h.HasProducer() {
		return false
	}
	n, ok := j.newest[h.ProducerID]
	switch {
	case !ok:
		return false
	case n.lastOffset >= 0:
		return n.lastOffset == h.LastOffset()
	default:
		return h.IsControl() && h.ProducerEpoch == n.epoch
	}
}
