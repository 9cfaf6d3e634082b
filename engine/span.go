package engine

import "unsafe"

// Span is a piece of a read's answer: memory (Mem != nil) or a range of a file.
type Span struct {
	Mem   []byte
	FD    int
	Pos   int64
	Len   int
	Owner Releaser // to be released exactly once, when the bytes were sent
}

// ReleaseSpans releases the owners of spans that will not be sent, and clears the spans.
func ReleaseSpans(spans []Span) {
	for i := range spans {
		spans[i].Owner.Release()
	}
	clear(spans)
}

// growSpan extends the last span if the batch follows it in memory.
func growSpan(dst []Span, first int, e *tailEntry) ([]Span, bool) {
	if len(dst) == first {
		return dst, false
	}
	s := &dst[len(dst)-1]
	if s.Owner != Releaser(e.slab) {
		return dst, false
	}
	start := spanStart(s, e.slab)
	if start+len(s.Mem) != int(e.pos) {
		return dst, false
	}
	s.Mem = e.slab.mem[start : int(e.pos)+int(e.size) : int(e.pos)+int(e.size)]
	s.Len = len(s.Mem)
	return dst, true
}

// noRelease is the owner of memory that the garbage collector frees.
type noRelease struct{}

// Release does nothing.
func (noRelease) Release() {}

// spanStart is where a span's memory begins in its slab.
func spanStart(s *Span, b *slab) int {
	return int(uintptr(unsafe.Pointer(unsafe.SliceData(s.Mem))) - uintptr(unsafe.Pointer(unsafe.SliceData(b.mem))))
}
