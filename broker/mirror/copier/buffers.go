package copier

import (
	"sync"
	"weak"
)

// buffers keeps the memory of responses for the next ones. There are never more buffers than were in use at one time, and the
// garbage collector frees those that are not in use.
type buffers struct {
	mu    sync.Mutex
	spare []weak.Pointer[[]byte]
}

// take returns the buffer that was used last, or an empty one.
func (b *buffers) take() *[]byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n := len(b.spare) - 1; n >= 0; n-- {
		buffer := b.spare[n].Value()
		if b.spare = b.spare[:n]; buffer != nil {
			return buffer
		}
	}
	return new([]byte)
}

func (b *buffers) give(buffer *[]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spare = append(b.spare, weak.Make(buffer))
}
