package segments

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

// ReadMemory is the memory for reads of short kept batches. It is safe for concurrent use, also by several Stores.
type ReadMemory struct {
	buffers  buffers
	mappings mappings
}

// NewReadMemory returns a ReadMemory with limits for the buffers in use and for the size of the mapped files.
func NewReadMemory(bufferBytes, mappedBytes int64) *ReadMemory {
	return &ReadMemory{buffers: buffers{limit: bufferBytes}, mappings: mappings{limit: mappedBytes}}
}

// unmap ends the mappings that match. r may be nil.
func (r *ReadMemory) unmap(match func(*mapping) bool) {
	if r != nil {
		r.mappings.drop(match)
	}
}

// buffers is the memory into which reads gather batches.
type buffers struct {
	limit int64
	used  atomic.Int64
	pools [bufferBitsMax + 1]sync.Pool // of *buffer, by the logarithm of the size
}

// A buffer has between 16 KiB and residentMax bytes.
const bufferBitsMin, bufferBitsMax = 14, 22

// buffer is the memory of one read. Its spans and the read itself each have a reference.
type buffer struct {
	from  *buffers
	mem   []byte
	taken int
	refs  atomic.Int32
}

// get returns a buffer of at least n bytes with one reference, or nil if the limit does not allow that.
func (p *buffers) get(n int) *buffer {
	if n == 0 || n > 1<<bufferBitsMax {
		return nil
	}
	class := max(bits.Len(uint(n-1)), bufferBitsMin)
	if p.used.Add(1<<class) > p.limit {
		p.used.Add(-1 << class)
		return nil
	}
	b, _ := p.pools[class].Get().(*buffer)
	if b == nil {
		b = &buffer{from: p, mem: make([]byte, 1<<class)}
	}
	b.taken = 0
	b.refs.Store(1)
	return b
}

// take returns the next n bytes.
func (b *buffer) take(n int) []byte {
	b.taken += n
	return b.mem[b.taken-n : b.taken]
}

// Release implements Releaser.
func (b *buffer) Release() {
	if b.refs.Add(-1) == 0 {
		b.from.used.Add(-int64(len(b.mem)))
		b.from.pools[bits.Len(uint(len(b.mem)-1))].Put(b)
	}
}
