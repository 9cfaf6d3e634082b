package replication

import (
	"errors"
	"fmt"

	"millrace/engine"
	"millrace/engine/batch"
)

// Large batches are sent in parts, so that the runs of other partitions do not wait for them.

// addPart adds the next part of a batch to the frame, and completes h, its header. done reports that it was the last
// part. spans are the whole batch: it is read again for each part, so that no memory of the log is held in between.
func (s *Sender) addPart(o *followerStream, h *runHeader, spans []engine.Span) (done bool) {
	size := h.length
	h.length = 0
	if o.partAt > 0 && o.partOf != size {
		release(spans)
		s.backOff(o, errors.New("compaction has changed a batch between two parts"))
		return false
	}
	n := min(partBytes, size-o.partAt)
	before := len(s.underCRC)
	b, err := takeRange(s.underCRC, spans, o.partAt, n)
	if err != nil {
		s.underCRC = s.underCRC[:before]
		s.readFailed(o, err)
		return false
	}
	s.underCRC = b
	h.length, h.epoch = n, epochPart
	s.runs = append(s.runs, *h)
	s.n.sent(o.p, s.peer, n, s.now)
	o.partAt, o.partOf = o.partAt+n, size
	if o.partAt < size {
		s.makeReady(o)
		return false
	}
	o.partAt = 0
	o.next, o.sentHW, o.sentLogStart = h.end, h.hw, h.logStart
	s.inFlight(o, n) // only the last part counts in the window
	return true
}

// takeRange appends n bytes of spans to dst, beginning at from, and releases the spans.
func takeRange(dst []byte, spans []engine.Span, from, n int) ([]byte, error) {
	defer release(spans)
	for i := range spans {
		sp := &spans[i]
		if from >= sp.Len {
			from -= sp.Len
			continue
		}
		part := min(n, sp.Len-from)
		if sp.Mem != nil {
			dst = append(dst, sp.Mem[from:from+part]...)
		} else {
			at := len(dst)
			dst = append(dst, make([]byte, part)...)
			if err := preadFull(sp.FD, dst[at:], sp.Pos+int64(from)); err != nil {
				return dst, err
			}
		}
		if n -= part; n == 0 {
			break
		}
		from = 0
	}
	return dst, nil
}

// join adds a part to the received parts of a batch. It returns the batch once it is complete, in its own memory.
func (in *leaderStream) join(part []byte) (whole []byte, err error) {
	if in.parts == nil {
		size, err := batch.PeekSize(part)
		if err != nil {
			return nil, err
		}
		if size > engine.MaxBatchBytes {
			return nil, fmt.Errorf("a batch of %d bytes", size)
		}
		in.parts = make([]byte, 0, size)
	}
	if len(part) > cap(in.parts)-len(in.parts) {
		return nil, errors.New("more parts than the batch has")
	}
	if in.parts = append(in.parts, part...); len(in.parts) < cap(in.parts) {
		return nil, nil
	}
	whole, in.parts = in.parts, nil
	return whole, nil
}

// awaitRoom makes a stream continue when its first held run may be appended. A large batch is staged aside: it waits
// for its turn and is copied.
func (r *Receiver) awaitRoom(in *leaderStream) {
	l := in.p.Log()
	b := in.held.front().Batches
	if flow := in.flow; in.awaitsTurn {
		flow.Await(l.Shard(), len(b), func() {
			if in.notify(newsRoom); in.gone.Load() {
				flow.Drop()
			}
		})
		return
	}
	if !l.IsLarge(b) {
		l.OnRoom(func() { in.notify(newsRoom) })
		return
	}
	in.held.front().buffer = nil // the engine knows a staged batch by its address, so no other run may get it
	r.n.o.RunBlocking(func() {
		if unstage, err := l.Stage(b); err == nil { // after an error the append reports what is wrong
			in.unstage.Store(&unstage)
		}
		if in.gone.Load() {
			in.endStage()
		}
		in.tried = true
		in.notify(newsRoom)
	})
}

// endStage releases a staged batch, whether it was appended or not.
func (in *leaderStream) endStage() {
	if unstage := in.unstage.Swap(nil); unstage != nil {
		(*unstage)()
	}
}
