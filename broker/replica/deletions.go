package replica

import (
	"errors"
	"math"
	"slices"
	"time"

	"millrace/engine"
	"millrace/engine/batch"
)

// Compaction removes tombstones and transaction markers after delete.retention.ms. A replica that has the records before
// them and misses them would show deleted keys and aborted records. Three rules prevent that, without a message of their
// own (see engine/internal/compact/deletions.go for holds and traces):
//
//  1. A leader holds deletions back for a follower that is connected.
//  2. A follower that receives a trace of a removed deletion begins again with an empty log, once its leader has no damage.
//  3. A follower that began empty in this leader epoch makes a first copy, and ignores traces until it has caught up. The
//     leader holds deletions back for it even while it is away, so the traces are of records that it never got.
//
// Replicas in the ISR and the ELR have every record below the high watermark, where compaction works.

// ErrMissedDeletions ends the stream of a follower whose log can no longer become equal to the leader's.
var ErrMissedDeletions = errors.New("compaction has removed tombstones or transaction markers that this replica lacks, so it copies the partition again")

// errMayBeLastCopy ends the stream of a follower that would have to begin again with an empty log.
var errMayBeLastCopy = errors.New("the follower must copy the partition again, but keeps its log while the leader's is damaged, because it may have the last intact copy")

// mayNeedCopyOf reports whether this leader has a finding at offsets that a follower's log may have. An emptied follower could not
// catch up past that damage anyway. The offer of a stale log has the greatest end.
func (p *Partition) mayNeedCopyOf(o Offer) bool {
	if o.LastEpoch == NoEpoch && o.End != math.MaxInt64 {
		return false // the follower's log is empty
	}
	if p.log.Quarantined() != "" {
		return o.End > p.log.LocalStart()
	}
	known := p.damage.Load()
	return known != nil && slices.ContainsFunc(*known, func(d engine.Damage) bool {
		return d.To > p.log.LocalStart() && o.End > max(d.From, p.log.LocalStart())
	})
}

// clockSkewMax is how far the clock of a broker that compacts may be ahead of a follower's.
const clockSkewMax = 15 * time.Minute

// catchUp is the state of a follower that is not known to have caught up. It ends with the first run that reaches the
// leader's high watermark.
type catchUp struct {
	firstCopy bool // the log was empty when a stream of these epochs began
	// skipped: the follower has passed offsets that compaction removed. Only the leader of these epochs is sure to have the
	// trace for them.
	skipped     bool
	leaderEpoch int32
	brokerEpoch int64
}

// compactionSigns is what compaction has done to the batches of a run.
type compactionSigns struct {
	holes   bool
	horizon int64 // earliest delete horizon of a thinned batch; math.MaxInt64 if there is none
}

func noCompactionSigns() compactionSigns { return compactionSigns{horizon: math.MaxInt64} }

// add notes a batch that follows the offset end.
func (s *compactionSigns) add(h *batch.Header, end int64) {
	s.holes = s.holes || h.BaseOffset > end
	if h.Thinned() {
		horizon, _ := h.DeleteHorizon()
		s.horizon = min(s.horizon, horizon)
	}
}

// resumeCatchUp is called when a stream takes over. Another leadership knows nothing of a first copy, and may lack the
// trace for skipped offsets. mu must be held.
func (p *Partition) resumeCatchUp() {
	c, brokerEpoch := &p.catchUp, p.set.brokerEpoch.Load()
	if c.leaderEpoch != p.epoch || c.brokerEpoch != brokerEpoch {
		p.stale = p.stale || c.skipped
		*c = catchUp{leaderEpoch: p.epoch, brokerEpoch: brokerEpoch}
	}
}

// checkDeletions returns ErrMissedDeletions if this log must not continue with a run. The next handshake then empties
// it. mu must be held.
func (p *Partition) checkDeletions(s compactionSigns) error {
	if p.catchUp.firstCopy {
		return nil
	}
	if s.horizon != math.MaxInt64 && s.horizon <= p.set.now().Add(clockSkewMax).UnixMilli() {
		p.stale = true
		return ErrMissedDeletions
	}
	p.catchUp.skipped = p.catchUp.skipped || s.holes
	return nil
}

// holdDeletions tells the log from where on followers still need tombstones and markers. mu must be held.
func (p *Partition) holdDeletions() {
	if from := min(p.lead.DeletionsNeededFrom(), engine.NoHold); from != p.log.DeletionsHeldFrom() {
		p.log.HoldDeletions(from)
	}
}

// isStale reports whether a replica of a compacted topic may have missed deletions while its broker was away. This
// covers logs that version 0.2.0 or an earlier one has compacted, which has left no traces.
func isStale(log *engine.Log, away time.Duration) bool {
	c := log.Config()
	return c.Compact && away.Milliseconds() > c.DeleteRetentionMillis && log.AppendedEnd() > log.LogStartOffset()
}
