package engine

import (
	"errors"
	"io"
	"io/fs"
	"math"

	"millrace/engine/format"
)

// ReadRequest asks for whole batches from the one that contains Offset.
type ReadRequest struct {
	Offset   int64
	UpTo     int64 // exclusive: batches that reach beyond it are left out
	MaxBytes int
	MinOne   bool // return the first batch even if it is larger than MaxBytes
	// MayBlock allows file reads. Without it the answer is ErrWouldBlock when a file is needed.
	MayBlock bool
}

// ReadInfo describes what a read returned.
type ReadInfo struct {
	Bytes      int
	NextOffset int64 // where the next read begins
}

// copyBelow is the size under which spans are copied: a pinned slab costs more.
const copyBelow = 4 << 10

// residentMax bounds how much of a file one read makes resident.
const residentMax = 4 << 20

// Read appends spans with whole batches to dst, none of which reaches beyond UpTo. Reading at the end returns no spans.
// Between the log start and the local start it returns ErrNotLocal.
func (l *Log) Read(r ReadRequest, dst []Span) ([]Span, ReadInfo, error) {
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
	out, info, err = l.readSegments(&r, limit, dst)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, out, info, nil
	case errors.Is(err, errCut):
		behind := r
		behind.Offset = max(r.Offset, limit)
		out, info, ok := l.readTail(&behind, dst)
		if info.Bytes == 0 {
			info.NextOffset = r.Offset
		}
		return ok, out, info, nil
	}
	return true, out, info, err
}

// errCut means that the segments still have a batch at the offset, which a truncation has removed. The log continues in the ring.
var errCut = errors.New("engine: cut off")

// readTail serves from the ring. ok is false when the ring does not hold the offset.
func (l *Log) readTail(r *ReadRequest, dst []Span) (_ []Span, info ReadInfo, ok bool) {
	info.NextOffset = r.Offset
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.tail.find(r.Offset)
	if i < 0 {
		if l.inSegments(r.Offset) {
			return dst, info, false
		}
		i = 0 // an offset hole: the next batch is the first in the ring
	}
	live := l.tail.live()
	if i < len(live) && live[i].next() <= r.Offset {
		i++ // an offset hole behind a batch
	}
	first := len(dst)
	for ; i < len(live); i++ {
		e := &live[i]
		next := l.end
		if i+1 < len(live) {
			next = live[i+1].base
		}
		if next > r.UpTo {
			// There may be a hole behind the batch: only the batch itself must lie below the limit.
			if next = e.next(); next > r.UpTo {
				break
			}
		}
		size := int(e.size)
		if info.Bytes+size > r.MaxBytes && !(r.MinOne && info.Bytes == 0) {
			break
		}
		var grown bool
		if dst, grown = growSpan(dst, first, e); !grown {
			if !e.slab.pin() {
				// The slab is being evicted, so the batch is in a segment.
				break
			}
			mem := e.slab.mem[e.pos : e.pos+e.size : e.pos+e.size]
			dst = append(dst, Span{Mem: mem, Len: size, Owner: e.slab})
		}
		info.Bytes += size
		info.NextOffset = next
	}
	if info.Bytes == 0 && len(dst) == first && i < len(live) && live[i].slab.pins.Load() < 0 {
		return dst, info, false
	}
	return dst, info, true
}

// inSegments reports whether a segment may have a batch at offset or above. mu must be held, so that nothing leaves the
// ring meanwhile.
func (l *Log) inSegments(offset int64) bool {
	return min(l.stable.lastNext(), l.segmentLimit()) > offset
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
	if i := l.tail.find(start); i >= 0 {
		if e := l.tail.live()[i]; e.next() > start {
			start = e.base
		}
		l.mu.Unlock()
		return start
	}
	l.mu.Unlock()
	if g := l.locate(start); g != nil {
		return min(start, g.base)
	}
	return start
}

// locate returns the segment that holds offset (or the first one after it).
func (l *Log) locate(offset int64) *segment {
	st := &l.stable
	st.mu.Lock()
	defer st.mu.Unlock()
	lo, hi := 0, len(st.segments)
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if st.segments[mid].next > offset {
			hi = mid
		} else {
			lo = mid + 1
		}
	}
	if lo == len(st.segments) {
		return nil
	}
	return st.segments[lo]
}

// readSegments serves whole batches below limit from one segment: ranges of its file and of kept files, and what follows in the tail block.
func (l *Log) readSegments(r *ReadRequest, limit int64, dst []Span) ([]Span, ReadInfo, error) {
	info := ReadInfo{NextOffset: r.Offset}
	g := l.locate(r.Offset)
	if g == nil {
		// Truncated since readTail looked.
		return dst, info, fs.ErrNotExist
	}
	if !r.MayBlock && !l.inTailBlock(g) {
		return dst, info, ErrWouldBlock
	}
	x, err := l.e.indexOf(g)
	if err != nil {
		return dst, info, err
	}
	s, err := l.openSegment(g)
	if err != nil {
		return dst, info, err
	}
	defer s.close()
	s.x = x
	s.readAhead(r)
	start, h, err := s.find(r.Offset)
	if errors.Is(err, io.EOF) {
		return dst, info, fs.ErrNotExist
	}
	if err != nil {
		return dst, info, err
	}
	if h.NextOffset() > limit {
		return dst, info, errCut
	}
	r.UpTo = min(r.UpTo, limit)
	if h.BaseOffset >= r.UpTo || h.NextOffset() > r.UpTo {
		return dst, info, nil
	}
	if h.Size() > r.MaxBytes && !r.MinOne {
		return dst, info, nil
	}
	if s.kept.First != 0 {
		if !r.MayBlock {
			return dst, info, ErrWouldBlock
		}
		out, read, _, err := s.readStubs(dst, start, r, false)
		if err != nil {
			return dst, info, err
		}
		return out, read, nil
	}
	end, next, err := s.extent(start, &h, r)
	if err != nil {
		return dst, info, err
	}
	info.Bytes, info.NextOffset = int(end-start), next
	dst, err = s.spans(dst, start, end, false)
	return dst, info, err
}

// inTailBlock reports whether all of a segment is in memory.
func (l *Log) inTailBlock(g *segment) bool {
	st := &l.stable
	st.mu.Lock()
	defer st.mu.Unlock()
	if g.sealed || g.gone || g.index == nil {
		return false
	}
	if st.written == 0 {
		return true
	}
	return false
}
