package segments

import (
	"sync/atomic"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// Sending each short batch of a kept file with sendfile takes three system calls and a TCP segment for it. A read therefore hands out
// short ranges as memory, of which a socket takes many in one call:
//
//   - mapped, if the request allows that and the pages are known to be in the page cache. That adds no copy;
//   - else gathered: read into a buffer, which also checks the batch's header and waits for the disk.
//
// Both kinds of memory are limited (ReadMemory). Beyond the limits, and for long ranges, a span is a range of the file.

// shortBelow is the length under which a range of a kept file is short.
const shortBelow = 60_000

// mappedUse is the owner of one read's spans in one mapping. It keeps the segment's batches from being punched.
type mappedUse struct {
	m    *mapping
	g    *Segment
	refs atomic.Int32
}

// Release implements Releaser.
func (u *mappedUse) Release() {
	if u.refs.Add(-1) == 0 {
		u.g.users.Add(-1)
		u.m.release()
	}
}

// planShort marks the short pieces, and takes the memory for them. With all, every batch that is read through the page cache is short.
func (x *keptRead) planShort(q *Request, all bool) {
	memory := x.k.store.o.Memory
	if memory == nil || q.Prefetch {
		return
	}
	gathered := 0
	for rest := x.pieces; len(rest) > 0; {
		at, n, length := rest[0].item.Kept, 1, rest[0].bytes
		for ; n < len(rest) && at.File != 0 && rest[n].item.Kept == (format.KeptPlace{File: at.File, Pos: at.Pos + int64(length)}); n++ {
			length += rest[n].bytes
		}
		if f := x.file(at.File); f != nil && f.cached && (all || length < shortBelow) {
			if !q.MayMap || !x.resident || !x.mapFile(f) {
				gathered += length
			}
			for i := range n {
				rest[i].short = true
			}
		}
		rest = rest[n:]
	}
	x.buf = memory.buffers.get(gathered)
}

// mapFile reports whether the read has a mapping of the file. It asks for one once.
func (x *keptRead) mapFile(f *keptOpen) bool {
	if !f.mapAsked {
		f.mapAsked = true
		if m := x.k.store.o.Memory.mappings.get(f.openFile, x.k.store.o.Now()); m != nil {
			f.mapped = &mappedUse{m: m, g: x.r.g}
			f.mapped.refs.Store(1)
			x.r.g.users.Add(1)
		}
	}
	return f.mapped != nil
}

// shortSpan is keptSpan for a short piece.
func (x *keptRead) shortSpan(dst []Span, first int, item *format.Item, inMemory bool) ([]Span, error) {
	switch f := x.file(item.Kept.File); {
	case f.mapped != nil:
		if b := f.mapped.batch(item, x.head, x.r.verifies); b != nil {
			f.mapped.refs.Add(1)
			return append(dst, Span{Mem: b, Len: len(b), Budgeted: true, Mapped: true, Owner: f.mapped}), nil
		}
		x.resident = false
	case x.buf != nil:
		return x.gather(dst, first, f, item)
	}
	return x.keptSpan(dst, first, item, inMemory) // it also names the damage that a mapping has met
}

// batch returns the batch of a stub with its pages mapped, or nil if the mapping does not have it. With verify, it must be intact.
func (u *mappedUse) batch(item *format.Item, head []byte, verify bool) []byte {
	from, to := item.Kept.Pos, item.Kept.Pos+int64(item.Size())
	if to > int64(len(u.m.mem)) || disk.Touch(u.m.mem[from:to], head) != nil || !item.Matches(head) {
		return nil
	}
	b := u.m.mem[from:to:to]
	if verify && disk.Guard(func() error { return item.Verify(b) }) != nil {
		return nil
	}
	return b
}

// gather reads a kept batch into the buffer. It appends a span, or extends the last one from dst[first] on if that is in the buffer too.
func (x *keptRead) gather(dst []Span, first int, f *keptOpen, item *format.Item) ([]Span, error) {
	b := x.buf.take(item.Size())
	if err := x.r.g.checkBatch(f, item, b, format.ReadFull(f, b, item.Kept.Pos)); err != nil {
		return dst, err
	}
	if err := x.verifyMemory(f, item, b); err != nil {
		return dst, err
	}
	if n := len(dst); n > first && dst[n-1].Owner == Releaser(x.buf) {
		last := &dst[n-1]
		last.Len += len(b)
		last.Mem = last.Mem[:last.Len]
		return dst, nil
	}
	x.buf.refs.Add(1)
	return append(dst, Span{Mem: b, Len: len(b), Budgeted: true, Owner: x.buf}), nil
}
