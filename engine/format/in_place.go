package format

import (
	"encoding/binary"

	"millrace/engine/batch"
	"millrace/engine/disk"
)

// InPlace is the head of an in-place record's payload: where the batch lies in its segment. The bytes of the batch that fill no
// block of the segment follow it, because the segment has no partial blocks.
type InPlace struct {
	Generation uint64 // of the segment; unique within the log, while the file's name may still change
	Pos        int64  // in the segment
	Size       uint32 // of the batch
}

// InPlaceBytes is the size of an encoded InPlace.
const InPlaceBytes = 20

// End is the position behind the batch.
func (p *InPlace) End() int64 { return p.Pos + int64(p.Size) }

// RestBytes is how many bytes of the batch fill no block.
func (p *InPlace) RestBytes() int {
	return int(min(p.End()&(BlockSize-1), int64(p.Size)))
}

// ParseInPlace reads the payload of an in-place record. ok is false if it cannot be one.
func ParseInPlace(payload []byte) (p InPlace, rest []byte, ok bool) {
	if len(payload) < InPlaceBytes {
		return p, nil, false
	}
	le := binary.LittleEndian
	p.Generation = le.Uint64(payload[0:])
	p.Pos = int64(le.Uint64(payload[8:]))
	p.Size = le.Uint32(payload[16:])
	rest = payload[InPlaceBytes:]
	ok = p.Pos >= 0 && p.End() >= p.Pos && p.Size >= batch.HeaderSize && p.Size <= MaxCommitBytes && len(rest) == p.RestBytes()
	return p, rest, ok
}

// HasInPlace reports whether the commit has in-place records.
func (c *Commit) HasInPlace() bool {
	for i := range c.Rows {
		if c.Rows[i].Kind == RecordInPlace {
			return true
		}
	}
	return false
}

// Inline returns the commit with all batches in its payload, as if none had been written in place. read fills dst with what lies in the
// segment from p.Pos on. Where needed reports false, the in-place record stays as it is. A batch that cannot be read is zeros, which
// Verify finds. The new commit lies in buf if that is large enough; it is not sealed.
func (c *Commit) Inline(buf []byte, needed func(*Row) bool, read func(r *Row, p InPlace, dst []byte) error) *Commit {
	size := int(c.Head.PayloadPos)
	for i := range c.Rows {
		size += c.inlineBytes(&c.Rows[i], needed)
	}
	h := c.Head
	h.TrailerPos = uint32(size)
	h.Size = uint32((size + len(c.Rows)*RowBytes + TrailerBytes + BlockSize - 1) &^ (BlockSize - 1))
	if len(buf) < int(h.Size) {
		buf = disk.AlignedAlloc(int(h.Size)) // may be written as it is
	}
	out := &Commit{Head: c.Head, Mem: buf[:h.Size], Rows: make([]Row, len(c.Rows))}
	clear(out.Mem[:h.PayloadPos])
	clear(out.Mem[h.TrailerPos:])
	at, left := int(h.PayloadPos), false
	for i := range c.Rows {
		r := c.Rows[i]
		n := c.inlineBytes(&r, needed)
		dst := out.Mem[at : at+n : at+n]
		if p, rest, ok := c.inPlace(&r); ok && needed(&r) {
			whole := n - len(rest)
			if err := read(&r, p, dst[:whole]); err != nil {
				clear(dst[:whole])
			}
			copy(dst[whole:], rest)
			r.Kind = RecordAppend
		} else if n > 0 {
			copy(dst, c.Payload(&r))
		}
		left = left || r.Kind == RecordInPlace
		r.Pos, r.Length = uint32(at), uint32(n)
		r.Put(out.Mem[CommitHeaderBytes+i*RowBytes:])
		out.Rows[i] = r
		at += n
	}
	if !left {
		h.Features &^= FeatureInPlace
	}
	out.inlined = h
	return out
}

// inPlace parses the payload of an in-place record. ok is false for other records, and for one that is damaged.
func (c *Commit) inPlace(r *Row) (p InPlace, rest []byte, ok bool) {
	if r.Kind != RecordInPlace || !c.holds(r) {
		return p, nil, false
	}
	return ParseInPlace(c.Payload(r))
}

// holds reports whether the payload of a row lies within the commit.
func (c *Commit) holds(r *Row) bool {
	return uint64(r.Pos)+uint64(r.Length) <= uint64(len(c.Mem)) && r.Pos >= c.Head.PayloadPos
}

// inlineBytes is the size of a row's payload in the commit that Inline makes.
func (c *Commit) inlineBytes(r *Row, needed func(*Row) bool) int {
	if p, _, ok := c.inPlace(r); ok && needed(r) {
		return int(p.Size)
	}
	if r.Length == 0 || !c.holds(r) {
		return 0
	}
	return int(r.Length)
}
