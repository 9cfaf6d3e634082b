package compact

import (
	"fmt"
	"io"
	"slices"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/index"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
)

const (
	// writeBytes is the size of one write of a new segment.
	writeBytes = 1 << 20
	// hashedMax bounds the keys of a batch that wait for the map.
	hashedMax = 1 << 14
)

// job is one compaction of one log.
type job struct {
	w     *Worker
	l     Log
	list  *segments.List
	state *State
	cfg   Config
	now   time.Time
	plan  cleanPlan

	limits   planLimits
	segments []segments.Info // as they were when the job was prepared; once it runs, those that may be cleaned
	frozen   []planSegment   // the same, for the plan
	start    int64           // log start offset
	dirty    int64           // offset where the map begins
	end      int64           // offset where the map ends
	ring     int64           // from this offset on readers may still get the original batches
	aborted  []index.AbortedTxn
	newest   map[int64]newestBatch // by producer id
	txns     *cleanTxns
	epoch    int32       // of the last batch that was filtered
	keys     *keyOffsets // newest offset of each key in the dirty part
	hashed   []hashedKey // of one batch
	scan     format.BatchScanner
	gone     map[int64]bool // offsets of markers that this job has removed
	out      []byte         // one filtered batch

	// unfiltered is set once a batch had to stay as it is. Later tombstones may delete records of it, so they stay too.
	unfiltered   bool
	trace        int64 // see Point
	removedBelow int64 // end of the newest batch of the current group that may have lost a deletion

	skipped  bool  // a segment had to stay as it is for lack of room
	needs    int64 // the least Log.Room with which a skipped segment can be cleaned
	replaced bool  // the next checkpoint frees old files
}

// newestBatch is what must stay of a producer: its newest batch, or the marker of its newest epoch if it has written
// nothing in that.
type newestBatch struct {
	lastOffset int64 // -1: only a marker
	epoch      int16
}

// prepare plans the compaction of a log. It returns nil if nothing may be cleaned. Cleaner.mu must be held.
func (w *Worker) prepare(l Log, now time.Time) *job {
	j := &job{w: w, l: l, list: l.Segments(), state: l.State(), cfg: l.Config(), now: now}
	j.limits = planLimits{
		nowMillis:  now.UnixMilli(),
		stable:     l.StableEnd(),
		minLag:     j.cfg.MinCompactionLagMillis,
		maxLag:     j.cfg.MaxCompactionLagMillis,
		dirtyRatio: j.cfg.MinCleanableRatio,
	}
	v := j.list.View()
	j.segments, j.start = v.Segments, v.Start
	for len(j.segments) > 0 && j.segments[0].Next <= j.start { // a truncation has left only deleted batches
		j.segments = j.segments[1:]
	}
	for _, g := range j.segments {
		j.frozen = append(j.frozen, planSegment{base: g.Base, next: g.Next, size: g.Bytes, maxTime: g.Newest(), created: g.Created, settled: g.Sealed})
	}
	upTo := j.cleanedUpTo(j.state.upTo)
	if upTo > 0 {
		j.trace = j.state.upTo.trace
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
func (j *job) cleanedUpTo(p Point) int64 {
	for _, g := range j.segments {
		if g.Generation == p.generation && g.Base < p.Offset && g.Next >= p.Offset {
			return p.Offset
		}
	}
	return 0
}

// lastCleanPoint finds how far the log was clean before a restart, by the newest segment that compaction wrote. That is never too far: a
// checkpoint names such a segment only with all segments that were replaced before it, and nothing later brings an old record back
// below the offset. A truncation that cuts the segment voids it. An index that cannot be read is skipped.
func (j *job) lastCleanPoint() Point {
	for _, g := range slices.Backward(j.segments) {
		if cleaned := g.Cleaned(); g.Base < cleaned && cleaned <= g.Next {
			return Point{Offset: cleaned, generation: g.Generation}
		}
	}
	return Point{}
}

// run cleans the log.
func (j *job) run() error {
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
		for end := at + count; at < end; {
			done, err := j.cleanSome(at, end-at)
			if err != nil {
				return err
			}
			at += done
		}
	}
	if j.skipped {
		return j.waitForRoom()
	}
	return nil
}

// cleanSome cleans as many of the count segments from at on as the room allows, or skips the first. It returns how many are done.
func (j *job) cleanSome(at, count int) (int, error) {
	count, err := j.fit(at, count)
	if err != nil || count == 0 {
		return 1, err
	}
	generation, err := j.cleanGroup(at, count)
	if err == nil && !j.skipped {
		j.cleaned(Point{Offset: j.cleanAfter(at + count), generation: generation, trace: j.trace})
	}
	return count, err
}

// cleanAfter is how far the log is clean when its first count segments have been filtered. It is 0 behind a skipped segment.
func (j *job) cleanAfter(count int) int64 {
	if j.skipped {
		return 0
	}
	return min(j.frozen[count-1].next, j.end)
}

// cleaned notes how far the job has come: everything below was filtered by all keys up to there. If the job ends early,
// the next one continues here.
func (j *job) cleaned(p Point) {
	if p.Offset < j.dirty {
		return
	}
	j.w.mu.Lock()
	defer j.w.mu.Unlock()
	j.state.upTo = p
}

// takeState copies the producers and the transactions of the stable state, and leaves out segments that are not flushed yet.
func (j *job) takeState() error {
	st := j.list
	st.Lock()
	defer st.Unlock()
	if st.Dropped {
		return errConflict
	}
	j.ring = j.l.RingStart()
	early := false
	for i, g := range j.segments {
		if j.frozen[i].settled && !g.Flushed() {
			j.frozen[i].settled, early = false, true
		}
	}
	// The head may have the end of a transaction that the stable state does not have yet. The index of aborted
	// transactions that is used here is that of the stable state.
	j.l.Settle()
	if st.Producers != nil {
		if first, ok := st.Producers.FirstUnstable(); ok {
			j.limits.stable = min(j.limits.stable, first)
		}
	}
	if early {
		j.l.AskForCheckpoint()
	}
	if j.plan = planClean(j.frozen, j.limits); j.plan.dirtyBytes == 0 {
		if early {
			return errEarly
		}
		return errConflict
	}
	j.segments, j.frozen = j.segments[:j.plan.count], j.frozen[:j.plan.count]
	// The walks skip markers below the start, and a transaction without its marker would never end.
	j.aborted = st.Aborted.Overlapping(j.start, j.frozen[len(j.frozen)-1].next)
	if st.Producers != nil {
		j.newest = make(map[int64]newestBatch, st.Producers.Len())
		for _, p := range st.Producers.Entries() {
			j.newest[p.ProducerID] = newestBatch{lastOffset: p.LastOffset, epoch: p.ProducerEpoch}
		}
	}
	return nil
}

// buildMap collects the newest offset of each key in the dirty part, as far as the map has room. Unless there is an
// error, the caller must free the map.
func (j *job) buildMap() (err error) {
	j.end = j.frozen[len(j.frozen)-1].next
	o := j.w.o.Limits()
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
			return j.addKeys(b, &h)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addKeys puts the keys of one batch into the map. It returns io.EOF at the first key that has no room. It skips
// records that cannot be read, because the filter leaves their batch alone.
func (j *job) addKeys(b []byte, h *batch.Header) error {
	// A batch counts as a whole or not at all, as in the filter. So its keys wait in j.hashed, unless they are too many.
	if h.NumRecords >= hashedMax && batch.CheckRecords(b, batch.NoLimit) != nil {
		return nil
	}
	var full error
	j.hashed = j.hashed[:0]
	err := batch.Scan(b, batch.NoLimit, func(rec *batch.Record) bool {
		if offset := h.BaseOffset + int64(rec.OffsetDelta); rec.Key != nil && offset >= j.dirty {
			if j.hashed = append(j.hashed, hashedKey{j.keys.hash(rec.Key), offset}); len(j.hashed) == hashedMax {
				full = j.putHashed()
			}
		}
		return full == nil
	})
	if err != nil || full != nil {
		return full
	}
	return j.putHashed()
}

// putHashed moves the keys from j.hashed into the map. It returns io.EOF at the first key that has no room.
func (j *job) putHashed() error {
	if n := j.keys.putAll(j.hashed); n < len(j.hashed) {
		j.end = j.hashed[n].offset
		return io.EOF
	}
	j.hashed = j.hashed[:0]
	return nil
}

// walk calls visit for each batch of a segment that ends above the log start; last marks the segment's last one. io.EOF
// from visit ends the walk.
func (j *job) walk(i int, visit func(b []byte, h batch.Header, last bool) error) error {
	g := j.segments[i]
	if j.frozen[i].size == 0 {
		return nil
	}
	r, err := g.OpenJudged()
	if err != nil {
		return fmt.Errorf("%w %s: %w", format.ErrScan, g.Path(), j.list.Report(g.Base, g.Next, err))
	}
	defer r.Close()
	if err := r.ScanFrom(&j.scan, g, j.start); err != nil {
		return fmt.Errorf("%w %s: %w", format.ErrScan, g.Path(), err)
	}
	for {
		b, h, err := j.scan.Scan()
		if err == io.EOF { // a wrapped one is a file that is too short, not the end
			return nil
		}
		if err != nil && g.Info().Length != g.Length {
			return errConflict // the epochs are those after a truncation
		}
		if err != nil {
			from := max(j.scan.Last, j.start) // a range below the start would not be verified
			return j.list.Report(from, from+1, err)
		}
		if err := j.w.spend(len(b)); err != nil {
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
// stays. It returns the generation of the segment that is in place now.
func (j *job) cleanGroup(at, count int) (uint64, error) {
	old := j.segments[at : at+count]
	var w *segments.Builder
	fail := func(err error) (uint64, error) {
		if w != nil {
			w.Discard()
		}
		return 0, err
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
		return old[count-1].Generation, nil
	}
	if err := w.Finish(old[count-1].Next, j.cleanAfter(at+count)); err != nil {
		return fail(err)
	}
	if err := j.swap(at, count, w, markers); err != nil {
		return fail(err)
	}
	return w.Generation(), nil
}

// begin creates the new file for a group.
func (j *job) begin(old []segments.Info) (*segments.Builder, error) {
	if j.w.buf == nil {
		j.w.buf = disk.AlignedAlloc(writeBytes)
	}
	return j.list.NewBuilder(old, j.w.buf, window.Compaction)
}

// copyUnchanged copies the batches of a segment that lie below an offset. It has a scanner of its own, because the
// caller is still reading the same segment.
func (j *job) copyUnchanged(w *segments.Builder, i int, below int64) error {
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

func (j *job) add(w *segments.Builder, b []byte, h *batch.Header) error {
	if err := j.w.spend(len(b)); err != nil {
		return err
	}
	return w.Add(b, h)
}

// swap replaces the group by what w has built. It fails if another step has changed a segment on which the filter was based.
func (j *job) swap(at, count int, w *segments.Builder, markers []int64) error {
	j.list.Lock()
	defer j.list.Unlock()
	// Not only the group: the keys behind it decided which records are old. And a replica may have begun to copy the log.
	if !w.Replace(j.segments[at:], count, func() bool { return j.removedBelow <= j.state.heldFrom() && !j.state.Paused() }) {
		return errConflict
	}
	var removed func(index.AbortedTxn) bool
	if len(markers) > 0 {
		for _, offset := range markers {
			j.gone[offset] = true
		}
		removed = func(t index.AbortedTxn) bool { return j.gone[t.LastOffset] }
		j.list.Aborted.Remove(removed)
	}
	j.replaced = true
	j.l.Replaced(j.segments[at+count-1].Next, removed)
	j.l.AskForCheckpoint()
	return nil
}
