package engine

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/index"
)

// compactionGrowth bounds by how much a batch may grow when it is written again, and with it the memory for the result.
// A producer's compressor may have found repetitions that ours does not.
const compactionGrowth = 64 << 20

// errCompactionRoom means that the new file might not fit on the disk.
var errCompactionRoom = errors.New("engine: too little free space for compaction")

// cleanJob is one compaction of one log.
type cleanJob struct {
	c    *compactor
	l    *Log
	cfg  LogConfig
	now  time.Time
	plan cleanPlan

	limits   planLimits
	segments []*segment    // those that may be cleaned, once the job runs
	frozen   []planSegment // as they were when the job was prepared
	start    int64         // log start offset
	dirty    int64         // offset where the map begins
	end      int64         // offset where the map ends
	ring     int64         // from this offset on readers may still get the original batches
	aborted  []index.AbortedTxn
	newest   map[int64]newestBatch // by producer id
	txns     *cleanTxns
	epoch    int32       // of the last batch that was filtered
	keys     *keyOffsets // newest offset of each key in the dirty part
	scan     format.BatchScanner
	gone     map[int64]bool // offsets of markers that this job has removed
	out      []byte         // one filtered batch
	buf      []byte         // of the segment builder

	// unfiltered is set once a batch had to stay as it is. Later tombstones may delete records of it, so they stay too.
	unfiltered   bool
	trace        int64 // see cleanPoint
	removedBelow int64 // end of the newest batch of the current group that may have lost a deletion
}

// newestBatch is what must stay of a producer: its newest batch, or the marker of its newest epoch if it has written
// nothing in that.
type newestBatch struct {
	lastOffset int64 // -1: only a marker
	epoch      int16
}

// prepare plans the compaction of a log. It returns nil if nothing may be cleaned. Engine.cleaning must be held.
func (c *compactor) prepare(l *Log, now time.Time) *cleanJob {
	j := &cleanJob{c: c, l: l, cfg: l.Config(), now: now}
	j.limits = planLimits{
		nowMillis:  now.UnixMilli(),
		stable:     l.LastStableOffset(l.replicatedEnd()),
		minLag:     j.cfg.MinCompactionLagMillis,
		maxLag:     j.cfg.MaxCompactionLagMillis,
		dirtyRatio: j.cfg.MinCleanableRatio,
	}
	st := &l.stable
	st.mu.Lock()
	j.segments = slices.Clone(st.segments)
	j.start = st.start
	for _, g := range j.segments {
		j.frozen = append(j.frozen, planSegment{base: g.base, next: g.next, size: g.bytes(), length: g.size, maxTime: g.maxTime, created: g.created, settled: g.sealed})
	}
	st.mu.Unlock()
	upTo := j.cleanedUpTo(l.clean.upTo)
	if upTo > 0 {
		j.trace = l.clean.upTo.trace
	}
	j.dirty = max(j.start, upTo)
	j.limits.dirty = j.dirty
	j.plan = planClean(j.frozen, j.limits)
	if j.plan.dirtyBytes == 0 {
		return nil
	}
	return j
}

// cleanedUpTo is the offset of a point that an earlier job left, 0 if the point no longer holds.
func (j *cleanJob) cleanedUpTo(p cleanPoint) int64 {
	for i, g := range j.segments {
		if g.generation == p.generation && j.frozen[i].base < p.offset && j.frozen[i].next >= p.offset {
			return p.offset
		}
	}
	return 0
}

// lastCleanPoint finds how far the log was clean before a restart, by the newest segment that compaction wrote. That is never too far: a
// checkpoint names such a segment only with all segments that were replaced before it, and nothing later brings an old record back
// below the offset. A truncation that cuts the segment voids it. An index that cannot be read is skipped.
func (j *cleanJob) lastCleanPoint() cleanPoint {
	for i, g := range slices.Backward(j.segments) {
		data, err := disk.ReadFile(j.c.e.fs, g.indexPath(), format.IndexBytesMax)
		if err != nil {
			continue
		}
		x, err := format.DecodeIndexFile(data, g.base, g.generation)
		if err == nil && j.frozen[i].base < x.Cleaned && x.Cleaned <= j.frozen[i].next {
			return cleanPoint{offset: x.Cleaned, generation: g.generation}
		}
	}
	return cleanPoint{}
}

// run cleans the log.
func (j *cleanJob) run() error {
	if err := j.takeState(); err != nil {
		return err
	}
	if err := j.buildMap(); err != nil {
		return err
	}
	defer j.keys.free()
	// Segments at or above the end of the map cannot be filtered by it.
	n := 0
	for n < len(j.frozen) && j.frozen[n].base < j.end {
		n++
	}
	j.txns, j.epoch = newCleanTxns(j.aborted), -1
	j.gone = make(map[int64]bool)
	at := 0
	for _, count := range groupSegments(j.frozen[:n], j.cfg.SegmentBytes) {
		g, err := j.cleanGroup(at, count)
		if err != nil {
			return err
		}
		at += count
		j.cleaned(cleanPoint{offset: j.cleanAfter(at), generation: g.generation, trace: j.trace})
	}
	return nil
}

// cleanAfter is how far the log is clean when its first count segments have been filtered.
func (j *cleanJob) cleanAfter(count int) int64 { return min(j.frozen[count-1].next, j.end) }

// cleaned notes how far the job has come: everything below was filtered by all keys up to there. If the job ends early,
// the next one continues here.
func (j *cleanJob) cleaned(p cleanPoint) {
	if p.offset < j.dirty {
		return
	}
	j.c.e.cleaning.Lock()
	defer j.c.e.cleaning.Unlock()
	j.l.clean.upTo = p
}

// takeState copies the producers and the transactions of the stable state, and leaves out segments that are not flushed yet.
func (j *cleanJob) takeState() error {
	st := &j.l.stable
	st.writeMu.Lock()
	defer st.writeMu.Unlock()
	if st.dropped {
		return errCompactionConflict
	}
	j.l.mu.Lock()
	j.ring = j.l.end
	if live := j.l.tail.live(); len(live) > 0 {
		j.ring = live[0].base
	}
	j.l.mu.Unlock()
	early := false
	for i, g := range j.segments {
		if j.frozen[i].settled && (g.unsynced || g.dirDirty || !g.hasFile) {
			j.frozen[i].settled, early = false, true
		}
	}
	// The head may have the end of a transaction that the stable state does not have yet. The index of aborted
	// transactions that is used here is that of the stable state.
	j.l.settleStable()
	if st.producers != nil {
		if first, ok := st.producers.FirstUnstable(); ok {
			j.limits.stable = min(j.limits.stable, first)
		}
	}
	if early {
		j.l.askForCheckpoint()
	}
	if j.plan = planClean(j.frozen, j.limits); j.plan.dirtyBytes == 0 {
		if early {
			return errCompactionEarly
		}
		return errCompactionConflict
	}
	j.segments, j.frozen = j.segments[:j.plan.count], j.frozen[:j.plan.count]
	j.aborted = st.aborted.Overlapping(0, j.frozen[len(j.frozen)-1].next)
	if st.producers != nil {
		j.newest = make(map[int64]newestBatch, st.producers.Len())
		for _, p := range st.producers.Entries() {
			j.newest[p.ProducerID] = newestBatch{lastOffset: p.LastOffset, epoch: p.ProducerEpoch}
		}
	}
	return nil
}

// buildMap collects the newest offset of each key in the dirty part, as far as the map has room. Unless there is an
// error, the caller must free the map.
func (j *cleanJob) buildMap() (err error) {
	j.end = j.frozen[len(j.frozen)-1].next
	o := j.c.e.o.Cleaner()
	if j.keys, err = newKeyOffsets(j.end-j.dirty, o.DedupeBytes/int64(o.Threads)); err != nil {
		return fmt.Errorf("%w: %w", format.ErrScan, err)
	}
	defer func() {
		if err != nil {
			j.keys.free()
		}
	}()
	first := 0
	for j.frozen[first].next <= j.dirty {
		first++
	}
	// Only transactions whose marker this walk meets: an older one would never end.
	txns := newCleanTxns(slices.DeleteFunc(slices.Clone(j.aborted), func(t index.AbortedTxn) bool { return t.LastOffset < j.frozen[first].base }))
	for i := first; i < len(j.segments) && j.frozen[i].base < j.end; i++ {
		err := j.walk(i, func(b []byte, h batch.Header, _ bool) error {
			if h.IsControl() {
				txns.control(&h, b)
				return nil
			}
			if txns.data(&h) || h.NextOffset() <= j.dirty {
				return nil
			}
			return j.addKeys(b, h.BaseOffset)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addKeys puts the keys of one batch into the map. It returns io.EOF at the first key that has no room. It skips
// records that cannot be read, because the filter leaves their batch alone.
func (j *cleanJob) addKeys(b []byte, base int64) error {
	// A batch counts as a whole or not at all, as in the filter.
	if err := batch.CheckRecords(b, batch.NoLimit); err != nil {
		return nil // see above
	}
	var full error
	err := batch.Scan(b, batch.NoLimit, func(rec *batch.Record) bool {
		if offset := base + int64(rec.OffsetDelta); rec.Key != nil && offset >= j.dirty && !j.keys.put(rec.Key, offset) {
			j.end, full = offset, io.EOF
		}
		return full == nil
	})
	if err != nil {
		panic("BUG: a batch changed after it was checked: " + err.Error())
	}
	return full
}

// walk calls visit for each batch of a segment; last marks the segment's last one. io.EOF
// from visit ends the walk.
func (j *cleanJob) walk(i int, visit func(b []byte, h batch.Header, last bool) error) error {
	g := j.segments[i]
	if j.frozen[i].size == 0 {
		return nil
	}
	f, err := j.c.e.files.acquire(g, false, false)
	if err != nil {
		return fmt.Errorf("%w %s: %w", format.ErrScan, g.path(), err)
	}
	defer f.Release()
	j.scan.Reset(g.path(), f, j.frozen[i].base, j.frozen[i].next, j.frozen[i].length)
	j.scan.Seed, j.scan.Follow = j.l.stubSeed, g.follow
	for {
		b, h, err := j.scan.Scan()
		if err == io.EOF { // a wrapped one is a file that is too short, not the end
			return nil
		}
		if err != nil {
			return err
		}
		if err := j.c.spend(len(b)); err != nil {
			return err
		}
		err = visit(b, h, j.scan.Pos == j.scan.Size)
		if err == io.EOF { // as above: visit may read too
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// cleanGroup filters neighbouring segments into a new one that replaces them. A single segment that loses nothing
// stays. It returns the segment that is in place now.
func (j *cleanJob) cleanGroup(at, count int) (*segment, error) {
	old := j.segments[at : at+count]
	var w *segmentBuilder
	fail := func(err error) (*segment, error) {
		if w != nil {
			w.discard()
		}
		return nil, err
	}
	var markers []int64
	j.removedBelow = 0
	for i := at; i < at+count; i++ {
		err := j.walk(i, func(b []byte, h batch.Header, last bool) error {
			out, res := j.filter(b, &h, last && i == at+count-1)
			if res.Removed > 0 && h.IsControl() {
				markers = append(markers, h.BaseOffset)
			}
			if w == nil {
				if !res.Changed && count == 1 {
					return nil
				}
				var err error
				if w, err = j.begin(old); err != nil {
					return err
				}
				if count == 1 {
					if err := j.copyUnchanged(w, at, h.BaseOffset); err != nil {
						return err
					}
				}
			}
			if len(out) == 0 {
				return nil
			}
			if res.Changed {
				var err error
				if h, err = batch.ParseHeader(out); err != nil {
					panic("BUG: compaction built a bad batch: " + err.Error())
				}
			}
			return j.add(w, out, &h)
		})
		if err != nil {
			return fail(err)
		}
	}
	if w == nil {
		return old[count-1], nil
	}
	if w.g.next != j.frozen[at+count-1].next {
		return fail(w.shrunk(j.frozen[at+count-1].next))
	}
	w.g.index.Cleaned = j.cleanAfter(at + count)
	if err := w.finish(); err != nil {
		return fail(err)
	}
	if err := j.swap(at, count, w.g, markers); err != nil {
		return fail(err)
	}
	return w.g, nil
}

// shrunk is the error for segments whose metadata names offsets that no batch has.
func (w *segmentBuilder) shrunk(next int64) error {
	return &CorruptionError{File: w.g.path(), Pos: w.g.size, Reason: fmt.Sprintf("the segments to replace end at offset %d, but their last batch at %d", next, w.g.next)}
}

// begin creates the new file for a group.
func (j *cleanJob) begin(old []*segment) (*segmentBuilder, error) {
	e, st := j.c.e, &j.l.stable
	size := int64(0)
	g := &segment{log: j.l, base: old[0].base, created: old[0].created}
	st.mu.Lock()
	for _, o := range old {
		size += o.bytes()
		g.created = min(g.created, o.created)
	}
	st.mu.Unlock()
	if free := e.FreeBytes(); free < size+e.compactionSlack(j.l) {
		return nil, fmt.Errorf("%w: %d bytes free, %d wanted", errCompactionRoom, free, size)
	}
	st.writeMu.Lock()
	g.generation = j.l.nextGeneration()
	st.writeMu.Unlock()
	if j.buf == nil {
		j.buf = disk.AlignedAlloc(chunkBytesMax)
	}
	return e.newSegmentBuilder(g, j.buf)
}

// copyUnchanged copies the batches of a segment that lie below an offset. It has a scanner of its own, because the
// caller is still reading the same segment.
func (j *cleanJob) copyUnchanged(w *segmentBuilder, i int, below int64) error {
	outer := j.scan
	j.scan = format.BatchScanner{}
	defer func() { j.scan = outer }()
	return j.walk(i, func(b []byte, h batch.Header, _ bool) error {
		if h.BaseOffset >= below {
			return io.EOF
		}
		return j.add(w, b, &h)
	})
}

func (j *cleanJob) add(w *segmentBuilder, b []byte, h *batch.Header) error {
	if err := j.c.spend(len(b)); err != nil {
		return err
	}
	return w.add(b, h)
}

// filter decides what stays of a batch. The result is b itself, or in j.out, or empty.
func (j *cleanJob) filter(b []byte, h *batch.Header, lastOfGroup bool) ([]byte, batch.FilterResult) {
	now := j.now.UnixMilli()
	passed := j.removesDeletions(h)
	// A replica that copies this log learns the epochs from the batches alone, and may lead others that have all of them.
	beginsEpoch := h.LeaderEpoch != j.epoch
	j.epoch = h.LeaderEpoch
	o := batch.FilterOptions{
		RetainEmpty:         lastOfGroup || beginsEpoch || j.isNewestOfProducer(h) || j.keepsTrace(h),
		DeleteHorizonMillis: now + j.cfg.DeleteRetentionMillis,
		MaxUncompressed:     batch.NoLimit,
		SizeMax:             len(b) + compactionGrowth,
	}
	if h.NextOffset() > j.end {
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
		o.Keep = func(r *batch.Record) bool {
			offset := h.BaseOffset + int64(r.OffsetDelta)
			switch {
			case aborted:
				return false
			case offset >= j.end:
				return true // the map has no newer keys
			case r.Key == nil:
				return false
			case offset < j.keys.get(r.Key):
				return false
			default:
				return !r.IsTombstone() || !passed
			}
		}
	}
	kept, res, err := batch.Filter(j.out[:0], b, o)
	if most := j.c.e.CommitBatchBytes(); len(kept) > most && len(b) <= most {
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
func (j *cleanJob) warn(format string, args ...any) {
	c := &j.c.e.cleaning
	c.Lock()
	due := !j.now.Before(j.l.clean.warnAt)
	if due {
		j.l.clean.warnAt = j.now.Add(compactionWarnPause)
	}
	c.Unlock()
	if due {
		j.c.e.o.Warn("compaction of %s: %s", j.l, fmt.Sprintf(format, args...))
	}
}

// isNewestOfProducer reports whether the newest sequence or epoch of the producer is known by this batch.
func (j *cleanJob) isNewestOfProducer(h *batch.Header) bool {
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

// swap replaces the group by g. It fails if another step has changed a segment on which the filter was based.
func (j *cleanJob) swap(at, count int, g *segment, markers []int64) error {
	st, e := &j.l.stable, j.c.e
	st.writeMu.Lock()
	defer st.writeMu.Unlock()
	if st.dropped {
		return errCompactionConflict
	}
	st.mu.Lock()
	first := slices.Index(st.segments, j.segments[at])
	// Not only the group: the keys behind it decided which records are old. And a replica may have begun to copy the log.
	if first < 0 || first+len(j.segments)-at > len(st.segments) || j.removedBelow > j.l.heldFrom() {
		st.mu.Unlock()
		return errCompactionConflict
	}
	for i := at; i < len(j.segments); i++ {
		now := st.segments[first+i-at]
		if now != j.segments[i] || now.gone || now.size != j.frozen[i].length || now.next != j.frozen[i].next {
			st.mu.Unlock()
			return errCompactionConflict
		}
	}
	st.replace(first, count, g)
	st.mu.Unlock()

	if len(markers) > 0 {
		j.removeMarkers(markers)
	}
	j.l.forgetBefore(g.next)
	j.l.askForCheckpoint()
	e.indexes.touch(g)
	return nil
}

// removeMarkers removes transactions whose abort marker is gone from the index, in the stable state and in the head.
// writeMu must be held.
func (j *cleanJob) removeMarkers(markers []int64) {
	for _, offset := range markers {
		j.gone[offset] = true
	}
	removed := func(t index.AbortedTxn) bool { return j.gone[t.LastOffset] }
	j.l.stable.aborted.Remove(removed)
	j.l.mu.Lock()
	j.l.aborted.Remove(removed)
	j.l.mu.Unlock()
}
