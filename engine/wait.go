package engine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace/engine/disk"
)

// WaitRoom blocks until an append to the log that got ErrBusy may be tried again. Not on a loop thread.
func (l *Log) WaitRoom() error { return l.e.waitRoom(l.OnRoom) }

// waitRoom blocks until onRoom calls back, because there may be room again.
func (e *Engine) waitRoom(onRoom func(func())) error {
	if e.o.manual {
		e.stepAll()
		e.noteStall()
		if e.o.FS != disk.OS() && e.stalls.stuck(e.shards) {
			panic("BUG: room never came: " + e.describe())
		}
		return e.failure()
	}
	room := make(chan struct{})
	onRoom(func() { close(room) })
	select {
	case <-room:
		return nil
	case <-e.failedCh:
		return ErrFailed
	case <-e.impatient:
		return ErrClosed
	}
}

// await blocks until w is complete. If the engine stops before, it returns ErrClosed.
func (e *Engine) await(w *waiter) error { return e.awaitUnless(w, nil) }

// EndWaits prepares Close. It ends with ErrClosed the waits that a full disk can make endless: for room in the ring or the WAL, and until
// the segments have a durable change of a log, such as a truncation. The next opening completes such a change.
func (e *Engine) EndWaits() { e.endWaits.Do(func() { close(e.impatient) }) }

// awaitUnless is await, and also returns ErrClosed when stop is closed.
func (e *Engine) awaitUnless(w *waiter, stop <-chan struct{}) error {
	if e.o.manual {
		return e.awaitManual(w)
	}
	select {
	case <-w.done:
		return w.err
	case <-e.failedCh:
		return ErrFailed
	case <-e.quit:
	case <-stop:
	}
	select {
	case <-w.done:
		return w.err
	default:
		return ErrClosed
	}
}

// awaitManual drives the shards itself until w is complete, because there are no threads.
func (e *Engine) awaitManual(w *waiter) error {
	for turns := 0; turns < turnsMax; {
		select {
		case <-w.done:
			return w.err
		default:
		}
		e.noteStall()
		e.stepAll()
		if err := e.failure(); err != nil {
			return err
		}
		if e.o.FS != disk.OS() || !slices.ContainsFunc(e.shards, (*Shard).isWriting) { // a real device takes any number of turns
			turns++
		}
	}
	panic("BUG: record never became durable: " + e.describe())
}

func (s *Shard) isWriting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commits.flight.groups > 0
}

// stepAll does what the threads of all shards would.
func (e *Engine) stepAll() {
	for _, s := range e.shards {
		s.Poll()
		s.moves.step()
		s.checkpointer.step()
	}
}

// describe prints the state that decides whether commits make progress.
func (e *Engine) describe() string {
	var b strings.Builder
	for _, s := range e.shards {
		s.mu.Lock()
		fmt.Fprintf(&b, "shard %d: open %v, %d closed, %d in flight, pledged %d, next LSN %d, durable %d, slabs %d free of %d, replay LSN %d\n",
			s.id, s.commits.open != nil, len(s.commits.closed), s.commits.flight.groups, s.commits.pledged, s.commits.nextLSN, s.durableLSN.Load(), s.ring.NumFree(), s.ring.Len(), s.checkpointer.file.ReplayLSN())
		b.WriteString(s.wal.String())
		s.mu.Unlock()
		for _, l := range e.logsOf(s) {
			l.mu.Lock()
			fmt.Fprintf(&b, "  %s: seq %d, stable %d, dirty LSN %d, %d in the ring, %d unmoved, ops %+v\n", l, l.seq, l.stable.Seq, l.dirtyLSN, l.tail.Len(), len(l.tail.Unmoved()), l.ops)
			l.mu.Unlock()
		}
	}
	return b.String()
}

// turnsMax is how many turns an engine without threads may wait in vain. It then panics, so that a simulation reports its seed.
const turnsMax = 1 << 16

// stalls counts the turns that blocking calls take in an engine without threads.
type stalls struct {
	turns     int
	written   uint64 // sum of the shards' durable LSNs at the last wait for room
	fruitless int    // waits for room since that sum has changed
}

// stuck counts a wait for room, and reports whether turnsMax of them have seen no commit.
func (c *stalls) stuck(shards []*Shard) bool {
	var written uint64
	for _, s := range shards {
		written += s.durableLSN.Load()
	}
	if written != c.written {
		c.written, c.fruitless = written, 0
	}
	c.fruitless++
	return c.fruitless > turnsMax
}

// noteStall calls Options.stalled now and then while a blocking call waits. A simulated clock may stand still meanwhile, so
// a long wait for room also ends the checkpointers' pause after a full disk.
func (e *Engine) noteStall() {
	if e.stalls.turns++; e.stalls.turns%100 != 0 {
		return
	}
	if e.o.stalled != nil {
		e.o.stalled()
	}
	if e.stalls.fruitless >= 100 {
		for _, s := range e.shards {
			s.checkpointer.retryAt = time.Time{}
		}
	}
}
