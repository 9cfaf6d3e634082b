package engine

import (
	"sync/atomic"
	"time"

	"millrace/engine/internal/segments"
	"millrace/engine/internal/wal"
	"millrace/engine/internal/window"
)

// Erasure bounds by KeepOptions.EraseAfter how long a shard's own files hold records that the logs have deleted. New commits overwrite
// recycled WAL files only on a busy shard, and never quite to their ends. So the checkpointer ends the current file when its oldest bytes
// are due, frees it with a round, and fills it with zeros. It also replaces a checkpoint whose superseded entries have old tail blocks.
// kept_move_out.go does the same for kept files. A purge (purge.go) makes younger bytes due.
//
// Invariants:
//   - Only a free file is erased, and only while the current file has a durable commit, so an opening still finds where the WAL ends.
//   - Both headers are durably gone before any commit of the file's last use is touched. Recovery never reads a half-erased file.
//   - No byte of a record in these files is older than walEraser.erasedUpTo. meta keeps that time for the next opening.

// eraseGraceMax bounds the time after an opening in which nothing is erased, because replicas catch up then.
const eraseGraceMax = time.Minute

// walEraser erases the files of one shard. It takes its steps on the checkpointer's thread, when that has nothing else to do.
type walEraser struct {
	s          *Shard
	erasedUpTo atomic.Int64 // unix milliseconds; any thread may read it
	purge      purge
}

func newWALEraser(s *Shard) *walEraser {
	w := &walEraser{s: s, purge: purge{s: s}}
	w.erasedUpTo.Store(s.e.now().UnixMilli())
	return w
}

// inherit notes what a recycled file of an earlier process may hold. Recovery only.
func (w *walEraser) inherit(f *wal.File) {
	w.erasedUpTo.Store(min(w.erasedUpTo.Load(), f.Inherit(w.s.e.meta.ErasedMillis)))
}

// erasedUpTo returns a time before which nothing was written that the recycled WAL files still have, or wal.LongAgo while a purge is pending.
func (e *Engine) erasedUpTo(now int64) int64 {
	if e.purgesPending() {
		return wal.LongAgo
	}
	for _, s := range e.shards {
		now = min(now, s.eraser.erasedUpTo.Load())
	}
	return now
}

// erasure judges the age of a shard's files at one moment.
type erasure struct {
	now, after int64 // milliseconds; bytes are due at the age after
	oldest     int64 // when the oldest bytes were written; now if there are none
}

func (x *erasure) isDue(since int64) bool {
	return since != 0 && segments.Passed(x.now, since) >= x.after
}

// counts adds bytes of the time since to oldest, and reports whether they are due.
func (x *erasure) counts(since int64) bool {
	due := x.isDue(since)
	if due && since > x.now {
		since = wal.LongAgo // the clock was set back
	}
	if since != 0 {
		x.oldest = min(x.oldest, since)
	}
	return due
}

// step takes the next step of erasure. It reports whether to call it again at once.
func (w *walEraser) step() (bool, error) {
	s, e := w.s, w.s.e
	now, limit := e.now(), e.o.Keep.EraseAfter
	x := erasure{now: now.UnixMilli(), after: limit.Milliseconds() / eraseParts * eraseMoveParts, oldest: now.UnixMilli()}
	age, purges := s.eraser.purge.due(now)
	if purges {
		x.after = min(x.after, age)
	}
	if !purges && (!x.isDue(w.erasedUpTo.Load()) || now.Sub(e.opened).Abs() < min(limit/eraseParts, eraseGraceMax)) || e.closing.Load() {
		return false, nil
	}
	s.mu.Lock()
	plan := s.wal.PlanErasure(wal.Progress{DurableLSN: s.durableLSN.Load(), DataLSN: s.dataLSN.Load(), LargeLSN: s.large.first, Pledged: s.pledged()}, x.counts)
	s.mu.Unlock()
	if plan.File != nil {
		return true, w.erase(plan.File, x.isDue(plan.File.Begun()/int64(time.Millisecond)))
	}
	if plan.Mark && s.mark() {
		s.kick()
	}
	if e.room.Load() == roomForNone {
		return false, nil // the rest needs space
	}
	if plan.FreeTo != 0 {
		_, err := s.checkpointer.freeFiles(plan.FreeTo)
		return false, err
	}
	cp := s.checkpointer
	cp.framing.Lock()
	defer cp.framing.Unlock()
	ends := purges && s.eraser.purge.running.prepared && !x.isDue(x.oldest)
	if superseded := cp.file.SupersededAt(); ends && superseded != 0 || x.counts(superseded) {
		if err := cp.file.Rewrite(); err != nil || !ends {
			return true, err
		}
	}
	if w.erasedUpTo.Store(x.oldest); ends {
		s.eraser.purge.end()
	}
	return false, nil
}

// erase erases a file and makes it free again. If it is deleted instead, stepWAL makes another when that is needed.
func (w *walEraser) erase(f *wal.File, whole bool) error {
	s := w.s
	s.e.o.onWindow(window.WALCreate)
	defer s.e.o.onWindow(window.Idle)
	stays, err := s.walFolder.Erase(f, whole)
	if !stays {
		return err
	}
	s.mu.Lock()
	s.wal.AddFree(f)
	s.mu.Unlock()
	s.kick()
	return err
}
