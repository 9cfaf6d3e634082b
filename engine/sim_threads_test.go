package engine

import (
	"errors"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
)

// The simulation has one thread. Where the engine has several, what one of them does in the middle of another's work is done when
// that says where it is (Options.onWindow): as long as no lock is held there that it would wait for.

// meanwhile lets others work while the engine is at w.
func (s *sim) meanwhile(w window.ID) {
	if !s.threads || s.inside || s.opening || s.e == nil || s.e.refusal() != nil || s.rng.IntN(3) > 0 {
		return
	}
	polls, moves := true, true
	switch w {
	case window.SegmentWrite, window.Seal, window.Truncate, window.Drop:
		moves = false // a log's stable state is being changed
	case window.WALWrite, window.WALFlush:
		polls = false
	case window.SegmentSync, window.DirSync, window.Checkpoint, window.Recycle, window.Unlink, window.WALCreate, window.Compaction, window.KeptCreate, window.Retire, window.KeptUnlink, window.Punch, window.MoveOut:
	default:
		return
	}
	s.inside, s.creates = true, false
	defer func() { s.inside = false }()
	s.log("( at %v", w)
	defer s.log(")")
	for range 1 + s.rng.IntN(5) {
		if s.disk.PowerIsOut() || s.e.Failed() != nil {
			return
		}
		switch n := s.rng.IntN(13); {
		case n < 4:
			s.append()
		case n < 6:
			// A read that fails is repeated under the log's write lock, which this goroutine may be holding.
			if m, l := s.pick(); m != nil && (moves || !s.badRead) {
				s.readSome(m, l, moves)
			}
		case n < 9:
			if polls {
				s.shard().Poll()
			}
		case !moves:
		case n < 10:
			s.shard().moves.step()
		case n < 11:
			s.change()
		case n < 12:
			s.seal()
		case w == window.Compaction, w == window.MoveOut, w == window.Punch, w == window.KeptCreate, w == window.KeptUnlink:
			s.shard().checkpointer.step()
		case polls:
			s.compact()
		}
	}
}

// await makes a call that blocks. Whoever works meanwhile leaves the log alone: the order of its records would not be known.
func (s *sim) await(m *modelLog, call func() error) error {
	s.awaited = m
	defer func() { s.awaited = nil }()
	return call()
}

func isDone(w *waiter) bool {
	select {
	case <-w.done:
		return w.err == nil
	default:
		return false
	}
}

// seal ends a segment as retention does.
func (s *sim) seal() {
	if m, l := s.pick(); m != nil {
		if err := l.sealExpired(s.clock.UnixMilli(), &m.cfg); err != nil && !disk.NoSpace(err) {
			s.failed("seal", err)
		}
	}
}

// compact cleans a log. Every record has a key of its own: segments are joined, and nothing goes.
func (s *sim) compact() {
	s.log("compact")
	s.e.cleaner.NewWorker(nil).Step()
}

// change adds a record other than a batch, and does not wait for it.
func (s *sim) change() {
	m, l := s.pick()
	if m == nil {
		return
	}
	st := m.latest()
	op := logOp{epoch: m.epoch}
	switch n := s.rng.IntN(10); {
	case n < 3 && len(st.batches) > 0:
		op.kind, op.base = format.RecordTruncate, max(st.start, st.batches[s.rng.IntN(len(st.batches))].base)
	case n < 6 && st.end > st.start:
		op.kind, op.base = format.RecordStartOffset, st.start+1+s.rng.Int64N(st.end-st.start)
	case n < 9:
		op.kind, op.base = format.RecordReset, s.rng.Int64N(st.end+50)
	default:
		op.kind = format.RecordDrop
	}
	durable := newWaiter()
	_, err := l.tryChange(op, durable, func() (bool, error) { return true, nil })
	s.log("%v %s at %d: %v", op.kind, m.name, op.base, err)
	if errors.Is(err, ErrBusy) {
		return
	}
	if err != nil {
		s.failed("change", err)
		return
	}
	m.pending = append(m.pending, modelOp{kind: op.kind, base: op.base, record: true, wait: durable, committed: m.committed})
	l.s.moves.want(l)
	if op.kind == format.RecordStartOffset {
		return
	}
	m.cut = durable
	if op.kind == format.RecordDrop {
		s.e.unlist(l)
	}
}
