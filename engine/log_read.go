package engine

import (
	"errors"
	"io/fs"
	"math"
	"slices"
	"sync/atomic"

	"millrace/engine/format"
	"millrace/engine/internal/ring"
	"millrace/engine/internal/segments"
)

type (
	// ReadRequest asks for whole batches from the one that contains an offset.
	ReadRequest = segments.Request
	// ReadInfo describes what a read returned.
	ReadInfo = segments.Result
	// Span is a piece of a read's result: memory or a range of a file.
	Span = segments.Span
	// ReadMemory is the memory into which kept files are read.
	ReadMemory = segments.ReadMemory
	// Releaser is a reference that must be released once.
	Releaser = segments.Releaser
)

// NewReadMemory returns a ReadMemory that may take some bytes, and more of them while spare says that the machine has room; see
// CacheOptions.Spare. spare may be nil.
func NewReadMemory(bytes, more int64, spare func() int64) *ReadMemory {
	return segments.NewReadMemory(bytes, more, spare)
}

// ReleaseSpans releases the owners of spans that will not be sent, and clears the spans.
func ReleaseSpans(spans []Span) { segments.ReleaseSpans(spans) }

// Read appends spans with whole batches to dst, none of which reaches beyond UpTo. Reading at the end returns no spans.
// Between the log start and the local start it returns ErrNotLocal.
func (l *Log) Read(r ReadRequest, dst []Span) ([]Span, ReadInfo, error) {
	if r.MayBlock && !r.Queued && l.s.e.device.attend != nil {
		return l.readAttended(r, dst)
	}
	return l.read(r, dst)
}

// AttendReads makes attend run each Log.Read that may block. attend may return an error instead of waiting for its end. AttendReads must
// be called before the first read.
func (e *Engine) AttendReads(attend func(read func()) error) { e.device.attend = attend }

// readAttended is Read after AttendReads. Whoever comes second, the read or a caller that has left it, releases the spans.
func (l *Log) readAttended(r ReadRequest, dst []Span) ([]Span, ReadInfo, error) {
	var got struct {
		spans []Span
		info  ReadInfo
		err   error
		first atomic.Bool
	}
	err := l.s.e.device.attend(func() {
		if got.spans, got.info, got.err = l.read(r, nil); got.first.Swap(true) {
			ReleaseSpans(got.spans)
		}
	})
	if err == nil {
		return append(dst, got.spans...), got.info, got.err
	}
	if got.first.Swap(true) {
		ReleaseSpans(got.spans)
	}
	return dst, ReadInfo{NextOffset: r.Offset}, err
}

// RefuseReads makes the clients' reads that wait for kept files fail with an error and let go of their memory, and so all later ones until it is
// called with nil. It is for a disk that hangs, and does not block.
func (e *Engine) RefuseReads(why error) { e.store.Refuse(why) }

func (l *Log) read(r ReadRequest, dst []Span) ([]Span, ReadInfo, error) {
	info := ReadInfo{NextOffset: r.Offset}
	for range 8 {
		done, out, info, err := l.readOnce(r, dst)
		if l.onlyStored(r.Offset) {
			// The local start may have passed the offset during the read, which then took the dropped records for a hole.
			ReleaseSpans(out[len(dst):])
			return dst, ReadInfo{NextOffset: r.Offset}, ErrNotLocal
		}
		if done {
			return out, info, err
		}
		// A segment was deleted between finding and opening it.
	}
	return dst, info, nil // it happened each time: nothing for now
}

func (l *Log) readOnce(r ReadRequest, dst []Span) (done bool, out []Span, info ReadInfo, err error) {
	info.NextOffset = r.Offset
	end := l.appendedEnd.Load()
	if r.Offset < l.LocalStart() || r.Offset > end {
		return true, dst, info, ErrOffsetOutOfRange
	}
	r.UpTo = min(r.UpTo, end)
	if r.Offset >= r.UpTo {
		return true, dst, info, nil
	}
	if out, info, ok := l.readTail(&r, dst); ok {
		return true, out, info, nil
	}
	l.mu.Lock()
	limit := l.segmentLimit()
	l.mu.Unlock()
	out, info, err = l.stable.Read(&r, limit, dst)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, out, info, nil
	case errors.Is(err, segments.ErrCut): // the log continues in the ring
		behind := r
		behind.Offset = max(r.Offset, limit)
		out, info, ok := l.readTail(&behind, dst)
		if info.Bytes == 0 {
			info.NextOffset = r.Offset
		}
		return ok, out, info, nil
	case r.Verified && err == nil:
		l.s.stats.fromFiles.Add(uint64(info.Bytes))
	}
	info.FromFiles = info.Bytes > 0
	return true, out, info, err
}

// readTail serves from the ring. ok is false when the ring does not hold the offset.
func (l *Log) readTail(r *ReadRequest, dst []Span) (_ []Span, info ReadInfo, ok bool) {
	info.NextOffset = r.Offset
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.tail.Find(r.Offset)
	if i < 0 {
		if l.inSegments(r.Offset) {
			return dst, info, false
		}
		i = 0 // an offset hole: the next batch is the first in the ring
	}
	live := l.tail.Live()
	if i < len(live) && live[i].Base < r.Offset && live[i].Next() <= r.Offset {
		i++ // an offset hole behind a batch
	}
	first := len(dst)
	for ; i < len(live); i++ {
		e := &live[i]
		next := l.end
		if i+1 < len(live) {
			next = live[i+1].Base
		}
		if next > r.UpTo {
			// There may be a hole behind the batch: only the batch itself must lie below the limit.
			if next = e.Next(); next > r.UpTo {
				break
			}
		}
		size := e.Size()
		if info.Bytes+size > r.MaxBytes && !(r.MinOne && info.Bytes == 0) {
			break
		}
		var grown bool
		if dst, grown = growSpan(dst, first, e); !grown {
			if !e.Slab().Pin() {
				// The slab is being evicted, so the batch is in a segment.
				break
			}
			dst = append(dst, Span{}) // filled in place, which is faster than the copy of a literal
			s := &dst[len(dst)-1]
			s.Mem, s.Len, s.Owner = slices.Clip(e.Bytes()), size, e.Slab()
		}
		info.Bytes += size
		info.NextOffset = next
	}
	if info.Bytes == 0 && len(dst) == first && i < len(live) && live[i].Slab().Pins() < 0 {
		return dst, info, false
	}
	return dst, info, true
}

// growSpan extends the last span if the batch follows it in memory.
func growSpan(dst []Span, first int, e *ring.Entry) ([]Span, bool) {
	if len(dst) == first {
		return dst, false
	}
	s := &dst[len(dst)-1]
	if s.Owner != Releaser(e.Slab()) {
		return dst, false
	}
	mem := e.Extend(s.Mem)
	if mem == nil {
		return dst, false
	}
	s.Mem, s.Len = mem, len(mem)
	return dst, true
}

// inSegments reports whether a segment may have a batch at offset or above. mu must be held, so that nothing leaves the
// ring meanwhile.
func (l *Log) inSegments(offset int64) bool {
	return min(l.stable.LastNext(), l.segmentLimit()) > offset
}

// segmentLimit is the offset from which on the segments do not count, because a truncation that the stable state does
// not have yet removed their batches. Newer ones are in the ring. mu must be held.
func (l *Log) segmentLimit() int64 {
	limit := int64(math.MaxInt64)
	for i := range l.ops {
		switch op := &l.ops[i]; op.kind {
		case format.RecordTruncate:
			limit = min(limit, op.base)
		case format.RecordReset, format.RecordSeed, format.RecordDrop:
			limit = 0
		default: // the others take nothing away from the end
		}
	}
	return limit
}

// FirstOffset is where a replica without records begins. DeleteRecords may put the log start inside a batch, but
// replicas hold whole batches. FirstOffset is then at or below the beginning of that batch, with no other batch in
// between. Read still takes only offsets from the log start on. A local start above the log start is never inside a batch.
func (l *Log) FirstOffset() int64 {
	l.mu.Lock()
	start := l.logStart.Load()
	if local := l.tier.start.Load(); local > start {
		l.mu.Unlock()
		return local
	}
	if i := l.tail.Find(start); i >= 0 {
		if e := l.tail.Live()[i]; e.Next() > start {
			start = e.Base
		}
		l.mu.Unlock()
		return start
	}
	l.mu.Unlock()
	if g := l.stable.Locate(start); g.Segment != nil {
		return min(start, g.Base)
	}
	return start
}
