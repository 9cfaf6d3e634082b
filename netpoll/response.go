package netpoll

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Releaser owns memory or a file range until it has been sent. Release is called
// exactly once, on the loop's thread.
type Releaser interface{ Release() }

// Response is one answer: a list of parts, which are own bytes, memory of others or file ranges. It comes from
// Loop.NewResponse and ends with Conn.Reply or Drop. The loop's thread only.
type Response struct {
	loop  *Loop
	buf   []byte // own bytes; the first four are the frame's size
	cut   int    // parts has buf[:cut]
	parts []part
	at    int // parts[:at] were sent

	size    int  // payload bytes, known once sealed
	inMem   int  // bytes not in files or budgeted, known once sealed
	foreign bool // it refers to memory of others
	next    *Response
}

// part is a piece of a response: the bytes of mem, or, if mem is nil, n bytes at off of fd. Own bytes are given by from
// and to until seal, because buf may still move.
type part struct {
	mem      []byte
	from, to int
	fd       int
	off      int64
	n        int
	owner    Releaser // nil: none
	kind     partKind
	long     bool // a range that began with at least longRangeBytes
}

type partKind uint8

const (
	partOwn      partKind = iota // bytes of buf
	partMem                      // memory of others: pinned while queued
	partCopied                   // was partMem, now copied to a chunk
	partBudgeted                 // memory that counts against a limit of its owner
	partFile
)

const (
	responseBufBytes   = 256
	responseBufKeptMax = 64 << 10 // larger buffers are left to the garbage collector
	responsesKeptMax   = 512      // of one loop
)

// NewResponse returns an empty response.
func (l *Loop) NewResponse() *Response {
	if n := len(l.responses); n > 0 {
		r := l.responses[n-1]
		l.responses[n-1] = nil
		l.responses = l.responses[:n-1]
		return r
	}
	return &Response{loop: l, buf: make([]byte, sizeBytes, responseBufBytes), cut: 0}
}

// Buffer returns the own bytes so far. The caller appends to them and calls Commit before any other method.
func (r *Response) Buffer() []byte { return r.buf }

// Commit replaces the own bytes by b, which is what Buffer returned with more bytes appended.
func (r *Response) Commit(b []byte) {
	if len(b) < len(r.buf) {
		panic(fmt.Sprintf("BUG: response shrinks from %d to %d bytes", len(r.buf), len(b)))
	}
	r.buf = b
}

// Append copies b to the end of the response.
func (r *Response) Append(b []byte) { r.buf = append(r.buf, b...) }

// Grow adds n bytes to the end of the response and returns them, to be filled
// before the next call.
func (r *Response) Grow(n int) []byte {
	old := len(r.buf)
	if cap(r.buf)-old < n {
		grown := make([]byte, old, max(2*cap(r.buf), old+n))
		copy(grown, r.buf)
		r.buf = grown
	}
	r.buf = r.buf[:old+n]
	return r.buf[old:]
}

// AppendMem adds data to the end without copying it. owner (or nil) is released
// when the bytes were sent, copied or dropped.
func (r *Response) AppendMem(data []byte, owner Releaser) {
	if len(data) == 0 {
		if owner != nil {
			owner.Release()
		}
		return
	}
	r.cutOwn()
	r.parts = append(r.parts, part{mem: data, owner: owner, kind: partMem})
	r.foreign = true
}

// AppendBudgeted is AppendMem for memory that counts against a limit of its owner. It is not copied for a slow peer, and does not count
// as the connection's.
func (r *Response) AppendBudgeted(data []byte, owner Releaser) {
	r.cutOwn()
	r.parts = append(r.parts, part{mem: data, owner: owner, kind: partBudgeted})
}

// AppendFile adds n bytes at off of an open file. owner (or nil) is released when
// they were sent or dropped.
func (r *Response) AppendFile(fd int, off int64, n int, owner Releaser) {
	if n < 0 || off < 0 {
		panic(fmt.Sprintf("BUG: %d bytes at %d of a file", n, off))
	}
	if n == 0 {
		if owner != nil {
			owner.Release()
		}
		return
	}
	r.cutOwn()
	r.parts = append(r.parts, part{fd: fd, off: off, n: n, owner: owner, kind: partFile, long: n >= longRangeBytes})
}

// Len is the number of payload bytes so far.
func (r *Response) Len() int {
	n := len(r.buf) - sizeBytes
	for i := range r.parts {
		n += len(r.parts[i].mem) + r.parts[i].n
	}
	return n
}

// Drop recycles a response that will not be sent.
func (r *Response) Drop() { r.recycle() }

// cutOwn makes a part of the own bytes that are in none yet.
func (r *Response) cutOwn() {
	if r.cut < len(r.buf) {
		r.parts = append(r.parts, part{from: r.cut, to: len(r.buf), kind: partOwn})
		r.cut = len(r.buf)
	}
}

// seal writes the size and fixes the parts; nothing may be appended afterwards.
func (r *Response) seal() {
	r.size = r.Len()
	if r.size > math.MaxInt32 {
		panic(fmt.Sprintf("BUG: response of %d bytes", r.size))
	}
	r.cutOwn()
	binary.BigEndian.PutUint32(r.buf, uint32(r.size))
	r.inMem = 0
	for i := range r.parts {
		p := &r.parts[i]
		if p.kind == partOwn {
			p.mem = r.buf[p.from:p.to]
		}
		if p.kind != partBudgeted {
			r.inMem += len(p.mem)
		}
	}
}

// left returns how many bytes were not sent yet, and stops counting at enough.
func (r *Response) left(enough int) (n int) {
	for i := r.at; i < len(r.parts) && n < enough; i++ {
		n += len(r.parts[i].mem) + r.parts[i].n
	}
	return n
}

// pinned reports whether the response refers to unsent memory of others.
func (r *Response) pinned() bool {
	if !r.foreign {
		return false
	}
	for i := r.at; i < len(r.parts); i++ {
		if r.parts[i].kind == partMem {
			return true
		}
	}
	r.foreign = false
	return false
}

// recycle releases the owners that are left and returns r to its loop.
func (r *Response) recycle() {
	for i := r.at; i < len(r.parts); i++ {
		if o := r.parts[i].owner; o != nil {
			o.Release()
		}
	}
	clear(r.parts)
	l := r.loop
	if len(l.responses) >= responsesKeptMax {
		return
	}
	if cap(r.buf) > responseBufKeptMax {
		r.buf = make([]byte, sizeBytes, responseBufBytes)
	}
	*r = Response{loop: l, buf: r.buf[:sizeBytes], parts: r.parts[:0]}
	l.responses = append(l.responses, r)
}
