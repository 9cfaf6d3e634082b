package audit

import (
	"bytes"
	"time"
)

// writeBytes is the size from which on a write takes no further entries. A disk with little room then still takes some.
const writeBytes = 64 << 10

// write is the goroutine that writes the queue to the file.
func (t *Trail) write() {
	defer close(t.ended)
	defer t.file.close()
	tick := time.NewTicker(patience)
	defer tick.Stop()
	wake := t.wake
	for {
		select {
		case <-wake:
		case <-tick.C:
			t.mu.Lock()
			t.closeTallies(false)
			t.mu.Unlock()
			_ = t.file.follow() // releases a file that was rotated away; the next write reports an error
			t.reserve.grow()    // the disk may have been full at the start
		case <-t.quit:
			t.drain()
			return
		}
		if wake = t.wake; !t.drain() {
			wake = nil // the next attempt comes with the next tick
		}
	}
}

// closeTallies queues the counts of the windows that are over, or of all. While the queue is full the windows stay open.
// t.mu must be held.
func (t *Trail) closeTallies(all bool) {
	now := t.o.Now()
	for _, c := range []*tally{&t.attempts, &t.refusals, &t.commits} {
		if all || c.due(now) && t.otherBytes < backlogBytesMax {
			for _, l := range c.close(now, t.o.NodeID) {
				t.enqueueLine(l)
			}
		}
	}
}

// drain writes the entries that are in the queue now, and reports whether that has succeeded.
func (t *Trail) drain() bool {
	t.mu.Lock()
	left := t.queue // only this goroutine removes entries
	t.mu.Unlock()
	t.storeSeq(false)
	for len(left) > 0 {
		var text []byte
		n, flush := 0, false
		for ; n < len(left) && len(text) < writeBytes; n++ {
			text, flush = left[n].appendNumbered(text), flush || left[n].change != nil
		}
		t.mu.Lock()
		t.writingSince = time.Now()
		t.mu.Unlock()
		err := t.file.append(text, flush)
		t.noteOutcome(err)
		if err != nil {
			return false
		}
		t.dequeue(left[:n], bytes.Count(text, []byte("\n")))
		left = left[n:]
	}
	return true
}

// noteOutcome ends a write, and logs the beginning and the end of a failure.
func (t *Trail) noteOutcome(err error) {
	t.mu.Lock()
	before := t.failure
	t.failure, t.writingSince = err, time.Time{}
	t.mu.Unlock()
	switch {
	case err != nil && before == nil:
		t.o.Logger.Error("the audit trail cannot be written: its lines wait, and changes are refused when too many do", "error", err)
	case err == nil && before != nil:
		t.o.Logger.Info("the audit trail is written again", "file", t.o.File)
	}
}

// dequeue removes the first entries of the queue, which are written, and completes their changes.
func (t *Trail) dequeue(written []entry, lines int) {
	t.mu.Lock()
	for _, e := range written {
		*t.backlogOf(e) -= len(e.text)
	}
	if t.queue = t.queue[len(written):]; len(t.queue) == 0 {
		t.queue = nil
	}
	t.lines += int64(lines)
	t.mu.Unlock()
	for _, e := range written {
		if e.change != nil {
			e.change.complete()
		}
	}
}
