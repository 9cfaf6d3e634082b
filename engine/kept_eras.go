package engine

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
	"millrace/internal/disabledrules"
)

// era is a run of a shard's kept files, with the segments that point into them. No segment points into two eras, so moving out the
// segments of one frees all its files. Eras are not stored: after a start, segments whose ranges overlap are one.
//
// A segment pins the files of its range from its first stub until a durable checkpoint no longer names it. While it can get more
// stubs it pins all later files of its era too, so that its range never spans a file that was deleted.
type era struct {
	segments.Pins

	// Guarded by Shard.mu.
	files   []*keptFile // by ascending number
	unsized []*keptFile // those whose size is not known yet
	bytes   int64       // of the others
	residue int64       // of its files
	short   int64       // likewise
	lastLSN uint64      // newest commit in its full files
	ended   int64       // when it took its last commit, unix milliseconds

	// Of the reclaimer's thread only.
	recovered     bool                       // the opening has found it, and askAgain has not asked for its space
	halfDead      int64                      // since when less than half of it is live, unix milliseconds; 0: it is not
	punchAt       time.Time                  // no pass of the puncher begins before
	deletedAtPass int64                      // Deleted when the last pass began
	wipeAt        time.Time                  // no pass of the scrubber begins before
	moveAt        time.Time                  // no move-out begins before
	warned        bool                       // of too little room for its move-out
	stuck         map[*segments.Segment]bool // segments in which a move-out has met damage
}

func newEra(born int64) *era {
	r := &era{ended: born}
	r.Born.Store(born)
	return r
}

// add makes f the newest file of the era. Shard.mu must be held.
func (r *era) add(f *keptFile) {
	f.era = r
	r.files = append(r.files, f)
	if f.size < 0 {
		r.unsized = append(r.unsized, f)
		return
	}
	r.bytes += f.size
}

// settled reports whether the era gets no more stubs, and its size is known. Shard.mu must be held.
func (r *era) settled() bool {
	return r.EndLSN.Load() != math.MaxUint64 && len(r.unsized) == 0 && !slices.ContainsFunc(r.files, func(f *keptFile) bool { return f.inWAL })
}

// endEras gives their end to the eras that are not open and do not have the current file. Shard.mu must be held.
func (k *keptLog) endEras() {
	for _, r := range k.eras {
		if cur := k.s.wal.Current(); r == k.open || r.EndLSN.Load() != math.MaxUint64 || cur.Kept() != nil && keptOf(cur).era == r {
			continue
		}
		r.EndLSN.Store(r.lastLSN)
		r.ended = k.s.e.now().UnixMilli()
		r.Unswept.Store(true)
	}
}

func (k *keptLog) listEras() []*era {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	return slices.Clone(k.eras)
}

// sweep deletes the retired files that no segment pins.
func (k *keptLog) sweep() error {
	s := k.s
	s.mu.Lock()
	var due []*era
	for _, r := range k.eras {
		if r.Unswept.Swap(false) {
			due = append(due, r)
		}
	}
	s.mu.Unlock()
	for _, r := range due {
		free := k.unpinned(r)
		n, err := k.delete(free)
		if n < len(free) {
			r.Unswept.Store(true)
		}
		k.forget(r, free[:n])
		if err != nil {
			return err
		}
	}
	return nil
}

// unpinned returns the files of an era that may be deleted, by ascending number. It looks at the files before the segments: every
// stub that points into a retired file was written before the file retired.
func (k *keptLog) unpinned(r *era) []*keptFile {
	k.s.mu.Lock()
	settled := r.settled()
	free := slices.DeleteFunc(slices.Clone(r.files), func(f *keptFile) bool { return f.inWAL && !disabledrules.DeleteUnretired || f.size < 0 })
	k.s.mu.Unlock()
	var ranges []format.KeptRange
	for _, g := range r.Segments() {
		pins := g.Kept
		if !g.Sealed && !settled && !disabledrules.ActivePinsItsRange {
			pins.Last = math.MaxUint64
		}
		ranges = append(ranges, pins)
	}
	slices.SortFunc(ranges, func(a, b format.KeptRange) int { return cmp.Compare(a.First, b.First) })
	pinned := uint64(0) // the last file of all ranges that begin at or below the file at hand
	return slices.DeleteFunc(free, func(f *keptFile) bool {
		for ; len(ranges) > 0 && ranges[0].First <= f.number; ranges = ranges[1:] {
			pinned = max(pinned, ranges[0].Last)
		}
		return f.number <= pinned
	})
}

// delete deletes the first n files: as many as the eraser takes now.
func (k *keptLog) delete(files []*keptFile) (n int, err error) {
	e := k.s.e
	defer e.o.onWindow(window.Idle)
	for _, f := range files[:min(len(files), unlinkBatch)] {
		e.o.onWindow(window.KeptUnlink)
		err := e.eraser.Remove(e.fs, k.files.Path(f.number))
		if errors.Is(err, disk.ErrErasing) {
			break
		}
		if err != nil && !isMissing(err) {
			return n, disk.Final(err)
		}
		k.files.Forget(f.number)
		n++
	}
	return n, nil
}

// forget removes deleted files from their era, and the era from the shard when nothing is left of it.
func (k *keptLog) forget(r *era, deleted []*keptFile) {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	r.files = slices.DeleteFunc(r.files, func(f *keptFile) bool {
		if len(deleted) == 0 || deleted[0] != f {
			return false
		}
		deleted, r.bytes, r.residue, r.short, f.deleted = deleted[1:], r.bytes-f.size, r.residue-f.residue, r.short-f.short, true
		return true
	})
	if len(r.files) == 0 && r.settled() {
		k.eras = slices.DeleteFunc(k.eras, func(other *era) bool { return other == r })
	}
}
