package wire

import "fmt"

// kmsg's decoder trusts the counts in a request: ten bytes that announce four billion tagged fields keep it busy for
// minutes, and each byte of an array may become a struct of a hundred bytes. The broker therefore checks a request
// against its Shape before it decodes it. All announced elements must be present, and the memory for the decoded request
// must be in proportion to the bytes received.
//
// The shapes are derived from kmsg's encoder when the program starts: a field belongs to a version if changing it changes
// the encoded bytes.

// Shape describes the encoding of a field or a struct in one version.
type Shape struct {
	kind   shapeKind
	size   int     // bytes of a fixed field
	fields []Shape // of a struct, in order
	elem   *Shape  // of an array
	cost   int     // bytes of one array element in memory
}

type shapeKind uint8

const (
	shapeFixed shapeKind = iota
	shapeString
	shapeBytes
	shapeArray
	shapeStruct
	shapeOptional // a nullable struct, after a byte that is -1 for null
)

// The limit for the memory of a decoded request: shapeFreeBytes plus shapePerByte for each byte received, but at most
// shapeBytesMax. All clients need much less.
const (
	shapeFreeBytes = 64 << 10
	shapePerByte   = 32
	shapeBytesMax  = 32 << 20
	shapeTagCost   = 64
)

// errShapeLimit is the error for a request that would take too much memory.
var errShapeLimit = fmt.Errorf("%w: a decoded request may take at most %d times its size in memory, and at most %d MiB more than its size",
	ErrMalformed, shapePerByte, shapeBytesMax>>20)

// Check returns an error that is or wraps ErrMalformed if the body of a request is truncated or would take too much memory.
func (s *Shape) Check(body []byte, flexible bool) error {
	w := shapeWalk{r: NewReader(body), flexible: flexible, left: min(shapeFreeBytes+shapePerByte*len(body), shapeBytesMax+len(body))}
	switch {
	case w.walk(s):
		return nil
	case w.left < 0:
		return errShapeLimit
	default:
		return ErrMalformed
	}
}

// shapeWalk is the state of one Check.
type shapeWalk struct {
	r        Reader
	flexible bool
	left     int // remaining bytes of memory for the decoded request
}

func (w *shapeWalk) walk(s *Shape) bool {
	switch s.kind {
	case shapeFixed:
		return w.skip(s.size)
	case shapeString:
		return w.skip(w.length(2))
	case shapeBytes:
		return w.skip(w.length(4))
	case shapeArray:
		n := w.length(4)
		// An element takes a byte at least.
		if n > w.r.Left() || !w.spend(n*s.cost) {
			return false
		}
		if s.elem.kind == shapeFixed {
			return w.skip(n * s.elem.size)
		}
		for range n {
			if !w.walk(s.elem) {
				return false
			}
		}
		return w.r.Err() == nil
	case shapeOptional:
		return w.r.Int8() == -1 || w.walk(s.elem)
	default:
		for i := range s.fields {
			if !w.walk(&s.fields[i]) {
				return false
			}
		}
		return w.tags()
	}
}

// tags skips the tagged fields at the end of a struct.
func (w *shapeWalk) tags() bool {
	if !w.flexible {
		return w.r.Err() == nil
	}
	n := int(w.r.Uvarint())
	if n > w.r.Left()/2 || !w.spend(n*shapeTagCost) {
		return false
	}
	for range n {
		w.r.Uvarint()
		if !w.skip(int(w.r.Uvarint())) {
			return false
		}
	}
	return w.r.Err() == nil
}

// length reads a length of size bytes, or a compact one; null is 0.
func (w *shapeWalk) length(size int) int {
	switch {
	case w.flexible:
		return max(int(w.r.Uvarint())-1, 0)
	case size == 2:
		return max(int(w.r.Int16()), 0)
	default:
		return max(int(w.r.Int32()), 0)
	}
}

func (w *shapeWalk) skip(n int) bool {
	w.r.Take(n)
	return w.r.Err() == nil
}

func (w *shapeWalk) spend(n int) bool {
	w.left -= n
	return w.left >= 0
}
