package netpoll

import (
	"sync"
	"sync/atomic"
)

// stockShare is the part of the budget that the stocks of all loops may hold together, in chunks and in claims each.
const stockShare = 16

// stock is what one loop keeps of the server's memory between two frames: free chunks, and a claim for half frames. With
// it a loop receives frame after frame without the locks and counters of memory, which all loops share.
//
// Invariants:
//   - A chunk in a stock stays charged in memory.used, and spare stays in memory.half. So the budget sees too much, never
//     too little.
//   - A stock takes something only while memory is plentiful. All stocks are emptied when a chunk is needed and memory is no
//     longer plentiful, and when a connection is refused memory. So nobody waits for what lies in a stock.
type stock struct {
	srv   *Server
	limit int64 // of bytes and of spare; 0 for the only loop of a server, which shares nothing

	// mu guards what follows. Other threads take it only to release a frame or to empty the stock. It is a leaf lock.
	mu     sync.Mutex
	chunks [len(chunkClasses)][]*chunk
	bytes  int64
	spare  int64
	closed bool
	filled atomic.Bool // bytes or spare may be above 0
	_      cacheLine
}

// take returns a chunk of at least n bytes with one reference, whose size is charged already; nil if there is none.
func (s *stock) take(n int) *chunk {
	class := classFor(n)
	if !s.filled.Load() || class == mappedClass {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.chunks[class]) - 1
	if last < 0 {
		return nil
	}
	k := s.chunks[class][last]
	s.chunks[class] = s.chunks[class][:last]
	s.bytes -= int64(len(k.mem))
	k.refs.Store(1)
	return k
}

// alloc is memory.alloc for a chunk that returns to this stock.
func (s *stock) alloc(n int) *chunk {
	m := s.srv.memory
	if s.limit == 0 {
		return m.alloc(n)
	}
	if !m.plenty() {
		s.srv.emptyStocks()
	}
	k := m.alloc(n)
	if k.class != mappedClass {
		k.home = s
	}
	return k
}

// obtain returns a chunk of at least n bytes and charges it, even above the budget.
func (s *stock) obtain(n int) *chunk {
	if k := s.take(n); k != nil {
		return k
	}
	s.srv.memory.charge(sizeFor(n))
	return s.alloc(n)
}

// put keeps a free chunk, and reports whether it has. Any thread.
func (s *stock) put(k *chunk) bool {
	s.mu.Lock()
	kept := s.accepts(s.bytes + int64(len(k.mem)))
	if kept {
		poison(k.mem)
		s.chunks[k.class] = append(s.chunks[k.class], k)
		s.bytes += int64(len(k.mem))
	}
	s.mu.Unlock()
	if kept {
		s.srv.scheduleTrim()
	}
	return kept
}

// accepts reports whether the stock may grow to n, and notes that it does. mu must be held.
func (s *stock) accepts(n int64) bool {
	if m := s.srv.memory; n > s.limit || s.closed || !m.plenty() || m.waiting.Load() {
		return false
	}
	s.filled.Store(true)
	return true
}

// claim changes by n what the loop's half frames claim.
func (s *stock) claim(n int64) {
	if n == 0 {
		return
	}
	if s.limit > 0 {
		s.mu.Lock()
		own := n > 0 && n <= s.spare || n < 0 && s.accepts(s.spare-n)
		if own {
			s.spare -= n
		}
		s.mu.Unlock()
		if own {
			s.srv.scheduleTrim()
			return
		}
	}
	s.srv.memory.half.Add(n)
}

// empty returns everything to the server's memory. Any thread.
func (s *stock) empty() {
	if !s.filled.Load() {
		return
	}
	s.mu.Lock()
	chunks, spare := s.chunks, s.spare
	s.chunks, s.bytes, s.spare = [len(chunkClasses)][]*chunk{}, 0, 0
	s.filled.Store(false)
	s.mu.Unlock()
	m := s.srv.memory
	m.half.Add(-spare)
	for _, class := range chunks {
		for _, k := range class {
			m.free(k)
		}
	}
}

// close empties the stock for good.
func (s *stock) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.empty()
}

// emptyStocks empties the stocks of all loops. Any thread.
func (s *Server) emptyStocks() {
	for _, l := range s.loops {
		l.stock.empty()
	}
}
