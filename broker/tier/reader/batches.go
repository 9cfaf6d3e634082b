package reader

import (
	"errors"
	"sort"
	"sync"

	"github.com/klauspost/crc32"

	"millrace/broker/tier/cache"
	"millrace/engine"
	"millrace/engine/batch"
)

// markBytes is the least distance between two marks. They take a thousandth of the cache's size in memory.
const markBytes = 16 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// mark is the position and base offset of a batch in a chunk.
type mark struct {
	pos  int
	base int64
	sum  uint32 // of the bytes up to the next mark, as they came from the store
}

// note is what the Reader keeps in memory for a cached chunk.
type note struct {
	marks []mark // the first is that of the first batch
	ahead int    // see download
}

// markBatches checks that a chunk consists of whole batches up to the offset end, and returns its marks.
func markBatches(data []byte, end int64) ([]mark, error) {
	var marks []mark
	var next int64
	for pos := 0; pos < len(data); {
		h, err := batch.ParseHeader(data[pos:])
		if err != nil {
			return nil, err
		}
		if h.Size() > len(data)-pos || h.BaseOffset < next {
			return nil, errors.New("its batches overlap")
		}
		if pos == 0 || pos >= marks[len(marks)-1].pos+markBytes {
			marks = append(marks, mark{pos: pos, base: h.BaseOffset})
		}
		last := &marks[len(marks)-1]
		last.sum = crc32.Update(last.sum, castagnoli, data[pos:pos+h.Size()])
		pos, next = pos+h.Size(), h.NextOffset()
	}
	if next != end {
		return nil, errors.New("its batches do not end where the chunk table says")
	}
	return marks, nil
}

// scanner reads the batch headers of a pinned chunk. One window holds all headers between two marks.
type scanner struct {
	chunk    *cache.Chunk
	marks    []mark
	size     int
	end      int64 // the offset after the last batch
	from, to int   // the part of the chunk that is in window
	// lowest and highest are the positions of the first and the last header that were read. lowest is -1 before that.
	lowest, highest int
	window          [markBytes + batch.HeaderSize]byte
}

var scanners = sync.Pool{New: func() any { return new(scanner) }}

func newScanner(k *cache.Chunk, p place) *scanner {
	s := scanners.Get().(*scanner)
	s.chunk, s.marks, s.size, s.end, s.from, s.to = k, k.Note().(*note).marks, p.chunk().Size, p.chunk().End, 0, 0
	s.lowest = -1
	return s
}

func (s *scanner) close() {
	s.chunk, s.marks = nil, nil
	scanners.Put(s)
}

// header returns the header of the batch at pos. It fails only if the chunk's file does.
func (s *scanner) header(pos int) (batch.Header, error) {
	if s.highest = pos; s.lowest < 0 {
		s.lowest = pos
	}
	if pos < s.from || pos+batch.HeaderSize > s.to {
		s.from, s.to = pos, min(pos+len(s.window), s.size)
		if err := s.chunk.ReadAt(s.window[:s.to-s.from], pos); err != nil {
			return batch.Header{}, err
		}
	}
	h, err := batch.ParseHeader(s.window[pos-s.from : s.to-s.from])
	if err == nil && h.Size() > s.size-pos {
		err = batch.ErrLength
	}
	return h, err
}

// errCacheDamaged means that a chunk's file no longer has the bytes that were downloaded.
var errCacheDamaged = errors.New("a cached chunk is damaged")

// verify checks a chunk's file from the first header that was read, up to the last one and at least up to end.
func (s *scanner) verify(end int) error {
	if s.chunk.InMemory() || s.lowest < 0 {
		return nil
	}
	s.from, s.to = 0, 0 // the window gets other bytes
	first := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].pos > s.lowest }) - 1
	for i := first; i < len(s.marks) && s.marks[i].pos < max(end, s.highest+1); i++ {
		to, sum := s.size, uint32(0)
		if i+1 < len(s.marks) {
			to = s.marks[i+1].pos
		}
		for pos := s.marks[i].pos; pos < to; pos += len(s.window) {
			b := s.window[:min(len(s.window), to-pos)]
			if err := s.chunk.ReadAt(b, pos); err != nil {
				return err
			}
			sum = crc32.Update(sum, castagnoli, b)
		}
		if sum != s.marks[i].sum {
			return errCacheDamaged
		}
	}
	return nil
}

// lastMark returns the last mark that is not beyond, or the first mark.
func (s *scanner) lastMark(beyond func(mark) bool) mark {
	return s.marks[max(sort.Search(len(s.marks), func(i int) bool { return beyond(s.marks[i]) })-1, 0)]
}

// find returns the first batch that ends above offset, which must be below s.end.
func (s *scanner) find(offset int64) (int, batch.Header, error) {
	for pos := s.lastMark(func(m mark) bool { return m.base > offset }).pos; ; {
		h, err := s.header(pos)
		if err != nil || h.NextOffset() > offset {
			return pos, h, err
		}
		pos += h.Size()
	}
}

// extent returns the positions of the batches that q asks for, and the offset at which the next read begins.
func (s *scanner) extent(q engine.ReadRequest) (start, end int, next int64, err error) {
	start, h, err := s.find(q.Offset)
	if err != nil || h.NextOffset() > q.UpTo || h.Size() > q.MaxBytes && !q.MinOne {
		return 0, 0, q.Offset, err
	}
	if s.size-start <= q.MaxBytes && s.end <= q.UpTo {
		return start, s.size, s.end, nil
	}
	end, next = start+h.Size(), h.NextOffset()
	if m := s.lastMark(func(m mark) bool { return m.pos-start > q.MaxBytes || m.base > q.UpTo }); m.pos > end {
		end, next = m.pos, m.base
	}
	for end < s.size {
		if h, err = s.header(end); err != nil || end+h.Size()-start > q.MaxBytes || h.NextOffset() > q.UpTo {
			break
		}
		end, next = end+h.Size(), h.NextOffset()
	}
	return start, end, next, err
}

// firstSince returns the first record whose offset is at least from and whose timestamp is at least ts.
func (s *scanner) firstSince(ts, from int64) (Found, error) {
	pos, h, err := s.find(from)
	for err == nil {
		if h.NumRecords > 0 && h.MaxTimestamp >= ts {
			if found, err := s.inBatch(pos, &h, ts, from); found.OK || err != nil {
				return found, err
			}
		}
		if pos += h.Size(); pos == s.size {
			break
		}
		h, err = s.header(pos)
	}
	return Found{}, err
}

// errRecords means that the records of an intact batch cannot be decoded. Another download would not help.
var errRecords = errors.New("the records of a batch cannot be decoded")

func (s *scanner) inBatch(pos int, h *batch.Header, ts, from int64) (found Found, err error) {
	b := make([]byte, h.Size())
	if err := s.chunk.ReadAt(b, pos); err != nil {
		return Found{}, err
	}
	if _, err := batch.Validate(b); err != nil {
		return Found{}, err
	}
	found.Epoch = h.LeaderEpoch
	if found.Offset, found.Timestamp, found.OK, err = batch.FirstSince(b, ts, from, batch.NoLimit); err != nil {
		return Found{}, errors.Join(errRecords, err)
	}
	return found, nil
}
