//go:build race

package disk

import "bytes"

func newSlab(n int) (*Slab, error) {
	return &Slab{mem: AlignedAlloc(n)}, nil
}

// Populate does nothing: memory from the heap is zeroed and resident.
func (s *Slab) Populate() {}

// Prefer does nothing: the heap has no policy of its own.
func (s *Slab) Prefer(int) {}

// Free poisons the memory: a reader that still holds a slice of it sees garbage,
// and the race detector sees the write.
func (s *Slab) Free() {
	if s.mem == nil {
		panic("BUG: slab freed twice")
	}
	mem := s.mem
	s.mem = nil
	// The detector is called once for a copy. A call for each byte would take most of the time of a test that starts a broker.
	for poison := bytes.Repeat([]byte{0xdb}, 4096); len(mem) > 0; {
		mem = mem[copy(mem, poison):]
	}
}
