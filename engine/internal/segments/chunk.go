package segments

import (
	"millrace/engine/disk"
	"millrace/engine/format"
)

// chunk is a piece of a segment on its way to the file. Batches are copied into it, except for sectors of large ones
// that have the same place within a sector in the ring as in the file. Those are written from the ring, which must keep
// them until the chunk was written.
type chunk struct {
	buf    []byte // aligned; copies, each run of them beginning at a sector. Its size bounds the chunk
	used   int    // of buf
	open   int    // where in buf the last run begins
	parts  [][]byte
	size   int    // bytes of all parts and of the last run
	rest   []byte // what did not fill the last block
	direct int    // size from which on a batch is not copied
}

func newChunk(size, direct int) *chunk {
	return &chunk{buf: disk.AlignedAlloc(size), rest: make([]byte, 0, format.BlockSize), direct: direct}
}

// begin empties the chunk and starts it with tail, the bytes of a block that is not full.
func (c *chunk) begin(tail []byte) {
	clear(c.parts)
	c.parts, c.open = c.parts[:0], 0
	c.used = copy(c.buf, tail)
	c.size = c.used
}

// tail returns the content while it is less than a block: what begin was given, or the rest of a write.
func (c *chunk) tail() []byte { return c.buf[:c.used] }

func (c *chunk) room() int { return len(c.buf) - c.size }

// add appends bytes, for which there must be room.
func (c *chunk) add(b []byte) {
	skip := -c.size & (disk.SectorSize - 1) // to the next sector
	c.size += len(b)
	if len(b) >= c.direct && len(b) >= skip+disk.SectorSize {
		whole := (len(b) - skip) &^ (disk.SectorSize - 1)
		if sectors := b[skip : skip+whole]; disk.SectorParts.Allow(sectors) {
			c.gather(b[:skip])
			c.endRun()
			c.parts = append(c.parts, sectors)
			b = b[skip+whole:]
		}
	}
	c.gather(b)
}

func (c *chunk) gather(b []byte) { c.used += copy(c.buf[c.used:], b) }

func (c *chunk) endRun() {
	if c.used > c.open {
		c.parts = append(c.parts, c.buf[c.open:c.used])
		c.open = c.used
	}
}

// pad fills the last block with zeros.
func (c *chunk) pad() {
	n := -c.size & (format.BlockSize - 1)
	c.size += n
	clear(c.buf[c.used : c.used+n])
	c.used += n
}

// blocks returns the parts of all whole blocks and their size. What follows them is kept for next.
func (c *chunk) blocks() (parts [][]byte, size int) {
	c.endRun()
	over := c.size & (format.BlockSize - 1)
	c.rest = c.rest[:over]
	for over > 0 {
		last := len(c.parts) - 1
		p := c.parts[last]
		n := min(over, len(p))
		over -= n
		copy(c.rest[over:], p[len(p)-n:])
		if c.parts[last] = p[:len(p)-n]; len(p) == n {
			c.parts = c.parts[:last]
		}
	}
	return c.parts, c.size - len(c.rest)
}

// next begins again after the blocks that were written.
func (c *chunk) next() { c.begin(c.rest) }
