package engine

import (
	"time"

	"millrace/internal/disabledrules"
)

// A commit is declared flushed by those behind it, and the damage that takes the end of a WAL takes them too. So the checkpoint, which is
// another file and has a copy, gets an empty frame that declares the newest records flushed. An opening that finds fewer reports damage.
//
// A commit may wait behind the flushes of such a frame. So the frame is written when the shard pauses, and not in each pause of a steady load.
const (
	// witnessPause is how long a shard has had no new record before it writes the frame.
	witnessPause = 500 * time.Millisecond
	// If the last two records came within steadyGapMax, the pause counts from the time at which the next one is expected.
	steadyGapMax = 1250 * time.Millisecond
	// These bound the time for which a quiet and a busy shard that never pause have records without a frame.
	witnessAgeQuiet = 1500 * time.Millisecond
	witnessAgeBusy  = 30 * time.Second
	// witnessInterval is the least time between two frames for the first records of a WAL file.
	witnessInterval = time.Second
)

// walWitness writes these frames. The checkpointer's thread alone uses it, and looks at the shard once in each step.
type walWitness struct {
	lsn       uint64        // newest durable commit with records
	seenAt    time.Time     // when lsn last moved
	gap       time.Duration // between its last two moves
	floor     uint64        // what the checkpoint declares flushed
	coveredAt time.Time     // when floor last moved, or was not below lsn
	wroteAt   time.Time     // when step last wrote a frame
}

// step writes a frame if one is due.
func (w *walWitness) step(cp *checkpointer) error {
	s, c := cp.s, cp.file
	if !cp.framing.TryLock() {
		return nil
	}
	defer cp.framing.Unlock()
	now := s.e.now()
	if lsn := min(s.dataLSN.Load(), s.durableLSN.Load()); lsn != w.lsn {
		w.lsn, w.seenAt, w.gap = lsn, now, now.Sub(w.seenAt).Abs()
	}
	if c.Floor() >= w.lsn || w.coveredAt.IsZero() || c.Floor() != w.floor {
		w.coveredAt, w.floor = now, c.Floor()
	}
	if c.Floor() >= w.lsn || s.e.room.Load() == roomForNone || disabledrules.WALUseUnrecorded {
		return nil
	}
	ageMax := witnessAgeQuiet
	if cp.load.busy.Load() {
		ageMax = witnessAgeBusy
	}
	if !w.pauses(now) && now.Sub(w.coveredAt).Abs() < ageMax && !w.beginsFile(cp, now) {
		return nil
	}
	w.wroteAt = now
	if err := c.Prepare(); err != nil {
		return err
	}
	return c.Declare(w.lsn)
}

// pauses reports whether the shard has stopped taking records.
func (w *walWitness) pauses(now time.Time) bool {
	pause := witnessPause
	if w.gap < steadyGapMax {
		pause += w.gap
	}
	return now.Sub(w.seenAt).Abs() >= pause
}

// beginsFile reports whether nothing shows yet that the current WAL file has records which no entry covers. An opening could not tell that
// the file is missing. A kept file needs no frame for that, because it has two names.
func (w *walWitness) beginsFile(cp *checkpointer, now time.Time) bool {
	s, from := cp.s, uint64(0)
	s.mu.Lock()
	if f := s.wal.Current(); f != nil && f.Kept() == nil {
		from = max(f.FirstLSN(), cp.file.ReplayLSN())
	}
	s.mu.Unlock()
	return cp.file.Floor() < from && from <= w.lsn && now.Sub(w.wroteAt).Abs() >= witnessInterval
}
