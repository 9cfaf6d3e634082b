package engine

import (
	"slices"
	"sync/atomic"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/segments"
	"millrace/engine/window"
)

// Erasure bounds by KeepOptions.EraseAfter how long a shard's own files hold records that the logs have deleted. New commits overwrite
// recycled WAL files only on a busy shard, and never quite to their ends. So the checkpointer ends the current file when its oldest bytes
// are due, frees it with a round, and fills it with zeros. It also replaces a checkpoint whose superseded entries have old tail blocks.
// kept_move_out.go does the same for kept files.
//
// Invariants:
//   - Only a free file is erased, and only while the current file has a durable commit, so an opening still finds where the WAL ends.
//   - Both headers are durably gone before any commit of the file's last use is touched. Recovery never reads a half-erased file.
//   - No byte of a record in these files is older than walEraser.erasedUpTo. meta keeps that time for the next opening.

const (
	// eraseGraceMax bounds the time after an opening in which nothing is erased, because replicas catch up then.
	eraseGraceMax = time.Minute
	// longAgo is a time, in unix milliseconds, that is always due.
	longAgo = 1
)

// walEraser erases the files of one shard. It takes its steps on the checkpointer's thread, when that has nothing else to do.
type walEraser struct {
	s          *Shard
	erasedUpTo atomic.Int64 // unix milliseconds; any thread may read it
}

func newWALEraser(s *Shard) *walEraser {
	w := &walEraser{s: s}
	w.erasedUpTo.Store(s.e.now().UnixMilli())
	return w
}

// remains describes the bytes of a WAL file that may have records. The zero value stands for none.
type remains struct {
	since int64 // when the oldest were written, unix milliseconds
	to    int64 // where they end
}

// unwritten returns what the file's newest use has not overwritten. Shard.mu must be held.
func (w *walFile) unwritten() remains {
	if w.earlier.to <= w.pos {
		return remains{}
	}
	return w.earlier
}

// remains returns all that the file has. Shard.mu must be held.
func (w *walFile) remains() remains {
	r := w.unwritten()
	if w.pos == 0 {
		return r
	}
	return remains{since: older(r.since, w.begun/int64(time.Millisecond)), to: max(r.to, w.pos)}
}

// older returns the earlier of two times, where 0 is none.
func older(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// dateFound notes what a recycled file of an earlier process may hold. A file that cannot be overwritten in place is due at once,
// so that it is replaced.
func (s *Shard) dateFound(w *walFile) {
	w.earlier = remains{since: max(s.e.meta.ErasedMillis, longAgo), to: w.end()}
	if w.replace = disk.CopiesOnWrite(w.f); w.replace {
		w.earlier.since = longAgo
	}
	s.eraser.erasedUpTo.Store(min(s.eraser.erasedUpTo.Load(), w.earlier.since))
}

// erasedUpTo returns a time before which nothing was written that the recycled WAL files still have.
func (e *Engine) erasedUpTo(now int64) int64 {
	for _, s := range e.shards {
		now = min(now, s.eraser.erasedUpTo.Load())
	}
	return now
}

// erasure is what a shard's files need at one moment.
type erasure struct {
	now, after int64 // milliseconds; bytes are due at the age after
	oldest     int64 // when the oldest bytes were written; now if there are none

	file   *walFile // a free file to erase, which has left the list
	freeTo uint64   // a round must free the files up to this LSN
	mark   bool     // a commit must begin the next file
}

func (x *erasure) isDue(since int64) bool {
	return since != 0 && segments.Passed(x.now, since) >= x.after
}

// counts adds bytes of the time since to oldest, and reports whether they are due.
func (x *erasure) counts(since int64) bool {
	due := x.isDue(since)
	if due && since > x.now {
		since = longAgo // the clock was set back
	}
	x.oldest = older(x.oldest, since)
	return due
}

// step takes the next step of erasure. It reports whether to call it again at once.
func (w *walEraser) step() (bool, error) {
	s, e := w.s, w.s.e
	now, limit := e.now(), e.o.Keep.EraseAfter
	x := erasure{now: now.UnixMilli(), after: limit.Milliseconds() / eraseParts * eraseMoveParts, oldest: now.UnixMilli()}
	if !x.isDue(w.erasedUpTo.Load()) || now.Sub(e.opened).Abs() < min(limit/eraseParts, eraseGraceMax) || e.closing.Load() {
		return false, nil
	}
	s.planErasure(&x)
	if x.file != nil {
		return true, w.erase(x.file, x.isDue(x.file.begun/int64(time.Millisecond)))
	}
	if x.mark && s.mark() {
		s.kick()
	}
	if e.room.Load() == roomForNone {
		return false, nil // the rest needs space
	}
	if x.freeTo != 0 {
		_, err := s.checkpointer.freeFiles(x.freeTo)
		return false, err
	}
	cp := s.checkpointer
	cp.framing.Lock()
	defer cp.framing.Unlock()
	if x.counts(cp.file.SupersededAt()) {
		return true, cp.file.Rewrite()
	}
	w.erasedUpTo.Store(x.oldest)
	return false, nil
}

// planErasure fills in what the recycled files need.
func (s *Shard) planErasure(x *erasure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	waits := false // a free file is due and cannot be spared
	for i, w := range s.wal.free {
		if !x.counts(w.remains().since) {
			continue
		}
		if waits = !s.takeFree(i); !waits {
			x.file = w
			return
		}
	}
	for _, w := range s.wal.full {
		needed := s.large.first != 0 && w.lastLSN >= s.large.first // by an incomplete large batch
		if w.kept == nil && (x.counts(w.remains().since) || waits) && !needed {
			x.freeTo = max(x.freeTo, w.lastLSN, 1)
		}
	}
	cur := s.wal.cur
	if cur == nil {
		x.mark = waits
		return
	}
	if cur.kept != nil {
		return
	}
	held := cur.remains()
	if s.dataLSN.Load() < cur.firstLSN {
		held = cur.unwritten() // it has only Marks, and ending it would write another one
	}
	if x.counts(held.since) || waits && s.usable(cur.pos, cur.end()) < int64(s.ring.SlabBytes()) {
		cur.ending = true
	}
	x.mark = s.kept.endsEarly()
}

// takeFree removes a free file from its list, unless appends or an opening would miss it. Shard.mu must be held.
func (s *Shard) takeFree(i int) bool {
	all := s.wal.free
	if s.wal.cur == nil || s.durableLSN.Load() < s.wal.cur.firstLSN || len(all) < walFilesReady {
		return false
	}
	if s.wal.free = slices.Concat(all[:i], all[i+1:]); s.walAdmits(int64(s.ring.SlabBytes()), true) {
		return true
	}
	s.wal.free = all
	return false
}

// erase overwrites the records of a file that takeFree has removed, and makes it free again. Those of its newest use may stay unless
// whole is set. Where overwriting needs space, the file is deleted instead, and stepWAL makes another when that is needed.
func (w *walEraser) erase(f *walFile, whole bool) (err error) {
	s := w.s
	s.e.o.onWindow(window.WALCreate)
	defer s.e.o.onWindow(window.Idle)
	if !f.replace {
		err = w.overwrite(f, whole || f.pos == 0)
	}
	if f.replace || disk.NoSpace(err) {
		s.deleteFiles([]*walFile{f})
		return s.e.syncDir(s.walDir)
	}
	s.mu.Lock()
	s.wal.free = append(s.wal.free, f)
	s.mu.Unlock()
	s.kick()
	return err
}

// overwrite is the part of erase that writes.
func (w *walEraser) overwrite(f *walFile, whole bool) error {
	from, to := f.pos, f.remains().to
	if whole {
		for _, pos := range []int64{0, f.end()} {
			if _, err := f.f.WriteAt(zeroChunk[:format.BlockSize], pos); err != nil {
				return err
			}
		}
		if err := f.f.Fdatasync(); err != nil {
			return err
		}
		from = format.BlockSize
	}
	if err := w.s.writeZeros(f.f, from, to, gate.Copy); err != nil {
		return err
	}
	if f.earlier = (remains{}); whole {
		f.generation, f.pos, f.begun = 0, 0, 0
	}
	return nil
}
