package compact

import (
	"math"

	"millrace/engine/batch"
)

// Tombstones and transaction markers are deletions: they change what earlier records mean. A replica that has those
// records and never gets the deletion disagrees with this log for ever. Compaction gives package replica two means
// against that:
//
//   - A hold: no deletion is removed from an offset on (State.Hold).
//   - A trace: a batch that has lost a deletion keeps its header, with its delete horizon (batch.Header.Thinned). A trace
//     is removed only if the log has a later one, so a replica that lacks a removed deletion meets a trace before it has
//     caught up. Traces are copied like all batches, and so the same holds for a replica that leads later.

// NoHold is the offset for Hold that holds nothing back.
const NoHold = math.MaxInt64

// Hold keeps compaction from removing tombstones and transaction markers at or above an offset. Records that are read after the
// call keep their deletions.
func (s *State) Hold(from int64) { s.hold.Store(NoHold - max(from, 0)) }

// Held returns the offset that Hold was last given.
func (s *State) Held() int64 { return NoHold - s.hold.Load() }

// HoldAll keeps compaction from removing any deletion while on is true, whatever Hold was given.
func (s *State) HoldAll(on bool) { s.copied.Store(on) }

// heldFrom returns the offset from which deletions stay.
func (s *State) heldFrom() int64 {
	if s.copied.Load() {
		return 0
	}
	return s.Held()
}

// removesDeletions reports whether the job removes the tombstones or the marker of a batch.
func (j *job) removesDeletions(h *batch.Header) bool {
	if !j.expired(h) || j.unfiltered || j.skipped || h.NumRecords == 0 {
		return false
	}
	if from := j.state.Held(); h.NextOffset() > from {
		j.warn("tombstones and transaction markers from offset %d on are retained until a replica has copied them; if its broker is gone for good, reassign the partition", from)
	}
	if h.NextOffset() > j.state.heldFrom() {
		return false
	}
	j.removedBelow = h.NextOffset()
	return true
}

// expired reports whether a batch has a delete horizon that has passed.
func (j *job) expired(h *batch.Header) bool {
	horizon, ok := h.DeleteHorizon()
	return ok && horizon <= j.now.UnixMilli()-j.cfg.HorizonGraceMillis
}

// keepsTrace reports whether the header of a batch must stay if the batch loses all its records. A batch that is thinned
// before its horizon may be the trace of a replica whose clock is ahead.
func (j *job) keepsTrace(h *batch.Header) bool {
	return (j.expired(h) || h.Thinned()) && h.BaseOffset >= j.trace
}

// noteTrace records a batch that stays with kept records, if it is a trace.
func (j *job) noteTrace(h *batch.Header, kept int) {
	if j.expired(h) && kept <= int(h.LastOffsetDelta) {
		j.trace = max(j.trace, h.BaseOffset)
	}
}
