package fetch

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/engine"
)

// A worker reads the partitions of a request one after the other, and a cold one takes several round trips to the disk: for the index,
// the stubs and the records. So once a partition has been slow, further workers bring those behind it into the page cache. They discard
// what they read, and the response does not depend on them.

const (
	// slowRead is the time from which on a read is taken to have waited for the disk.
	slowRead = 2 * time.Millisecond
	// lookersMax bounds the workers that look ahead, for all requests together.
	lookersMax = 6
)

// aheadOf watches one pass of a request over its partitions, and begins a lookAhead after the first slow one.
type aheadOf struct {
	r      *fetchRequest
	active bool // the pass may block, and has no lookAhead yet
	began  time.Duration
	ahead  *lookAhead
}

// before notes that the partition of a turn is read now.
func (o *aheadOf) before(turn int) {
	if o.ahead != nil {
		o.ahead.turn.Store(int64(turn))
	} else if o.active {
		o.began = o.r.handler.o.Clock.Elapsed()
	}
}

// after notes that this read has returned some bytes, and that the response has room for left more.
func (o *aheadOf) after(turn, bytes, left int) {
	if o.active && bytes > 0 && o.r.handler.o.Clock.Elapsed()-o.began >= slowRead {
		o.ahead = o.r.lookAhead(turn, left)
		o.active = o.ahead == nil
	}
}

// stop lets the workers end after their present reads.
func (o *aheadOf) stop() {
	if a := o.ahead; a != nil {
		a.next.Store(int64(len(a.reads)))
	}
}

// lookAhead is the partitions that one read of a request has still to come to. It shares no memory with the request.
type lookAhead struct {
	reads []plannedRead
	next  atomic.Int64 // index in reads
	turn  atomic.Int64 // the request has come to this partition, so those up to it are left out
	left  atomic.Int64 // bytes that the response can still take
}

// plannedRead is the read of the partition that is read after turn others.
type plannedRead struct {
	part     *replica.Partition
	turn     int
	offset   int64
	maxBytes int
}

// lookAhead begins to load the partitions after a turn, for a response with room for left more bytes. It returns nil if there is no such
// room, or no worker.
func (r *fetchRequest) lookAhead(turn, left int) *lookAhead {
	h := r.handler
	if left <= 0 || h.lookers.Load() >= lookersMax {
		return nil
	}
	a := &lookAhead{reads: r.readsAfter(turn)}
	a.left.Store(int64(left))
	for range a.reads {
		if h.lookers.Add(1) > lookersMax {
			h.lookers.Add(-1)
			break
		}
		h.o.Workers.Go(func(ctx context.Context) {
			defer h.lookers.Add(-1)
			a.run(ctx)
		})
	}
	return a
}

// readsAfter returns the reads after a turn that will find local records, as far as the client is known to be allowed them.
func (r *fetchRequest) readsAfter(turn int) (reads []plannedRead) {
	known := r.inTurn(turn)
	for i := turn + 1; i < len(r.parts); i++ {
		p := r.inTurn(i)
		if p.may != request.PermissionUnknown || !p.sameTopic(&known.Place) {
			known = p
		}
		if p.settled || p.planned || r.terms.access.Rules != nil && known.may != request.PermissionGranted {
			continue
		}
		part := p.part
		if part == nil {
			part = r.lookUp(p)
		}
		if part == nil {
			continue
		}
		if l := part.Log(); l != nil && l.LocalStart() <= p.offset && p.offset < l.AppendedEnd() {
			reads = append(reads, plannedRead{part, i, p.offset, int(p.maxBytes)})
		}
	}
	return reads
}

// run makes the planned reads that are left. Their errors are left to the request.
func (a *lookAhead) run(ctx context.Context) {
	var spans []engine.Span
	for ctx.Err() == nil {
		i := int(a.next.Add(1)) - 1
		if i >= len(a.reads) {
			return
		}
		p := &a.reads[i]
		if a.left.Add(-int64(p.maxBytes))+int64(p.maxBytes) <= 0 {
			return
		}
		if int64(p.turn) <= a.turn.Load() {
			continue
		}
		var found replica.Records
		spans, found, _ = p.part.Read(engine.ReadRequest{Offset: p.offset, UpTo: math.MaxInt64, MaxBytes: p.maxBytes, MayBlock: true, Prefetch: true}, false, spans[:0])
		engine.ReleaseSpans(spans)
		a.left.Add(int64(p.maxBytes - found.Bytes))
	}
}
