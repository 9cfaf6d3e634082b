package engine

import "time"

// Retention and compaction remove records all the time, so their purges (purge.go) must cost a shard little:
//
//   - A quiet shard gets a whole purge.
//   - A busy shard waits until its load has overwritten the recycled files. Then it gets only the second stage, for the ends of these files
//     and for the checkpoint. Its kept files wait until it is quiet, or until they are old (kept_move_out.go).
//   - After either, the shard rests for removalShare times as long as the work has taken.
//
// Only a quiet shard makes meta say that such a purge is pending, because the purge of the next opening would be a whole one.
const (
	removalShare   = 50
	removalRestMin = 30 * time.Second
	removalRestMax = time.Hour
	// removalPasses is how often a busy shard writes the size of its WAL between a removal and its purge.
	removalPasses = 3
)

// removals is what retention and compaction have removed from a shard. purge.mu guards it.
type removals struct {
	due    bool     // no whole purge has begun since the newest
	oldest walPoint // of the oldest that no purge serves; zero: none
	later  bool     // another one has followed that
	restTo time.Time
}

// noteRemoval asks for the purge of records that retention or compaction has removed. It does not block.
func (p *purge) noteRemoval() {
	now := p.s.walPoint()
	p.mu.Lock()
	defer p.mu.Unlock()
	r := &p.removals
	if r.due, r.later = true, !r.oldest.at.IsZero(); !r.later {
		r.oldest = now
	}
}

// serve notes that a whole purge begins.
func (r *removals) serve() { *r = removals{restTo: r.restTo} }

// nextRun returns the purge that the removals need now, or nil.
func (r *removals) nextRun(s *Shard) *purgeRun {
	if !r.due {
		return nil
	}
	now, o := s.walPoint(), &s.e.o
	switch waited := now.at.Sub(r.oldest.at).Abs(); {
	case waits(now.at, r.restTo, removalRestMax):
	case !s.checkpointer.load.busy.Load() && waited >= o.Keep.purgeTime/purgeGather:
		r.serve()
		return &purgeRun{began: now.at, routine: true}
	case !r.oldest.at.IsZero() && waited >= o.Keep.purgeTime && now.bytes-r.oldest.bytes >= removalPasses*uint64(o.WALBytes):
		run := &purgeRun{began: r.oldest.at, routine: true, partial: true, prepared: true, workedFrom: now.at}
		if r.oldest = (walPoint{}); r.later {
			r.oldest, r.later = now, false
		}
		return run
	}
	return nil
}

// rest begins the rest after a purge that has ended now.
func (r *removals) rest(run *purgeRun, now time.Time) {
	worked := min(run.worked+now.Sub(run.workedFrom).Abs(), removalRestMax/removalShare)
	r.restTo = now.Add(max(removalShare*worked, removalRestMin))
}
