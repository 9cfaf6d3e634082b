package netpoll

import (
	"io"

	"golang.org/x/sys/unix"
)

// mayRead reports whether frames may be delivered. Everything that makes it true again marks the connection ready:
// Resume, an answer, a release, a write.
func (c *Conn) mayRead() bool {
	if c.state.Load() != stateOpen || c.paused || c.loop.drain || c.ending || c.slots.inflight() >= c.srv.opts.MaxInflight {
		return false
	}
	limit := c.srv.opts.ConnMemory
	if c.frames.held.Load()+int64(c.outBytes) < limit {
		return true
	}
	if int64(c.outBytes) >= limit {
		return false // flush marks it ready
	}
	// Another thread may have released frames between the check and the flag, so check again.
	c.frames.starved.Store(true)
	return c.frames.held.Load()+int64(c.outBytes) < limit && c.frames.starved.CompareAndSwap(true, false)
}

// read delivers what waits and reads the socket.
func (c *Conn) read() {
	switch {
	case c.Closed():
		if c.lingering && c.fd >= 0 {
			c.discard()
		}
	case c.gone, c.hup && !c.trusted: // a stranger that has closed its side gives its place up, although its login is being checked
		(*goneConn)(c).read()
	default:
		c.readShare()
	}
}

// readShare delivers what waits and then reads the socket, up to the turn's share.
func (c *Conn) readShare() {
	for budget := recvBudgetBytes; ; {
		// Also after a recv: frames may have been kept because the handler held too many, and another thread may have
		// released those since.
		if c.in != nil && !c.deliverIn() {
			return
		}
		if !c.readable || !c.mayRead() {
			return
		}
		if budget <= 0 {
			c.loop.markReady(c)
			return
		}
		n := c.fill()
		if n <= 0 {
			return
		}
		budget -= n
	}
}

// deliverIn delivers the whole frames among the waiting bytes. It returns false if one of them must continue to wait,
// or if the connection is closed.
func (c *Conn) deliverIn() bool {
	r := c.deliver(c.in, c.r, c.w)
	if r > c.r {
		c.r, c.began = r, c.loop.now
		if c.links[listHalf].next != nil {
			c.loop.half.remove(c)
			c.loop.half.pushBack(c)
		}
	}
	if c.Closed() {
		return false
	}
	if c.r == c.w {
		c.dropIn()
		return true
	}
	end, known, err := frameEnd(c.in.mem[c.r:c.w], c.maxFrame)
	if err != nil {
		c.Close(err)
		return false
	}
	return !known || c.r+end > c.w
}

// deliver hands out the whole frames of k.mem[r:w] as long as the handler takes
// them, and returns where it stopped.
func (c *Conn) deliver(k *chunk, r, w int) int {
	for c.mayRead() {
		end, known, err := frameEnd(k.mem[r:w], c.maxFrame)
		if err != nil {
			c.Close(err)
			return r
		}
		if !known || end > w-r {
			return r
		}
		data := k.mem[r+sizeBytes : r+end : r+end]
		k.refs.Add(1)
		c.hold(end)
		c.srv.handler.OnFrame(c, Frame{Data: data, chunk: k, conn: c})
		if c.putBack {
			c.putBack, c.waits = false, true
			return r
		}
		r += end
		c.loop.counts.frames++
	}
	return r
}

// smallBytes is the largest half frame that is copied to the landing window, so that one recv completes it and brings what follows.
const smallBytes = 1 << 10

// fill does one recv and delivers what it brought. It returns the number of bytes read; 0 means that nothing can be read now.
//
// Invariant: before the call in[r:w] is less than a frame, and the connection may read.
func (c *Conn) fill() int {
	if c.yields() && c.w-c.r <= recvWindowBytes { // a frame that has come further needs its end to free its memory
		c.loop.waitForMemory(c)
		return 0
	}
	window := recvWindowBytes
	if c.srv.memory.scarce() || c.loop.crowded(c) {
		window = recvScarceBytes
	}
	if c.w-c.r <= smallBytes {
		return c.fillLanding(window)
	}
	return c.fillOwn(window)
}

// crowded reports whether the half frames would take more than their share if each began with a whole window.
func (l *Loop) crowded(c *Conn) bool {
	return int64(l.half.n*recvWindowBytes) > l.srv.memory.share(c.known())/int64(len(l.srv.loops))
}

// fillLanding receives into the landing chunk, behind a copy of the half frame if there is a small one.
func (c *Conn) fillLanding(window int) int {
	l := c.loop
	have := c.w - c.r
	landing := l.window(have + window)
	if landing == nil {
		l.waitForMemory(c)
		return 0
	}
	l.gotMemory(c)
	if have > 0 {
		copy(landing, c.in.mem[c.r:c.w])
	}
	n := c.recv(1, landing[have:], nil)
	if n <= 0 {
		return 0
	}
	// OnFrame does not receive into the landing chunk, so k stays valid.
	k, from := l.landing, l.landingAt
	to := from + have + n
	l.landingAt = min((to+63)&^63, len(k.mem))
	r := c.deliver(k, from, to)
	switch {
	case c.Closed():
	case r == from && have > 0:
		c.extend(k.mem[from+have : to])
	default:
		c.dropIn()
		if r < to {
			c.keep(k.mem[r:to])
		}
	}
	return n
}

// fillOwn receives into the connection's own chunk, and what follows the frame into the landing chunk.
func (c *Conn) fillOwn(window int) int {
	l := c.loop
	if !c.widen() {
		return 0
	}
	end, _, _ := frameEnd(c.in.mem[c.r:c.w], c.maxFrame)
	missing := c.r + end - c.w
	own := min(len(c.in.mem)-c.w, missing, recvBudgetBytes)
	var landing []byte
	if own == missing && missing < window {
		landing = l.window(window) // nil: do without
	}
	n := c.recv(2, c.in.mem[c.w:c.w+own], landing)
	if n <= 0 {
		return 0
	}
	c.w += min(n, own)
	if n < missing {
		return n
	}
	c.deliverIn()
	if c.Closed() {
		return n
	}
	if c.in != nil && !c.waits {
		panic("BUG: a whole frame was not delivered although the connection may read")
	}
	if n > own {
		k, from := l.landing, l.landingAt
		to := from + n - own
		l.landingAt = min((to+63)&^63, len(k.mem))
		if c.in != nil { // the frame was put back: keep what follows behind it
			c.extend(k.mem[from:to])
			return n
		}
		if r := c.deliver(k, from, to); r < to && !c.Closed() {
			c.keep(k.mem[r:to])
		}
	}
	return n
}

// recv reads once and updates what is known about the socket.
func (c *Conn) recv(places int, first, second []byte) int {
	if c.tls != nil {
		return c.recvSecure(first, second)
	}
	l := c.loop
	iov := l.iov[:1]
	iov[0].Base = &first[0]
	iov[0].SetLen(len(first))
	if places == 2 && len(second) > 0 {
		iov = l.iov[:2]
		iov[1].Base = &second[0]
		iov[1].SetLen(len(second))
	}
	n, errno := recv(c.fd, iov)
	switch {
	case errno == unix.EAGAIN:
		c.readable = false
		return 0
	case errno != 0:
		c.fail(errno)
		return 0
	case n == 0:
		c.fail(io.EOF)
		return 0
	}
	l.counts.bytesIn += uint64(n)
	c.active, c.askedAt = l.now, c.written
	if n < len(first)+len(second) && !c.hup {
		c.readable = false // the next byte brings an event
	}
	return n
}

// keep copies bytes that cannot be delivered yet from the landing chunk to a chunk of the connection. They have come
// and must be kept, even above the budget. Only memory for later bytes can be refused, and a paused connection gets none.
func (c *Conn) keep(b []byte) {
	end, known, err := frameEnd(b, c.maxFrame)
	if err != nil {
		c.Close(err)
		return
	}
	var k *chunk
	if known && end > len(b) && !c.paused && c.expects(end) {
		k = c.admitChunk(sizeFor(end), end)
	}
	if k == nil {
		k = c.loop.stock.obtain(len(b))
		c.claim(len(k.mem))
	}
	c.in = k
	c.r, c.w = 0, copy(c.in.mem, b)
	c.began = c.loop.now
	c.loop.half.pushBack(c)
	c.loop.sweepSoon()
	c.srv.scheduleTrim()
}

// extend adds bytes to a small half frame.
func (c *Conn) extend(b []byte) {
	if len(c.in.mem)-c.w < len(b) {
		n := c.w - c.r + len(b)
		c.claim(sizeFor(n))
		c.move(c.loop.stock.obtain(n))
	}
	c.w += copy(c.in.mem[c.w:], b)
}

// move copies a half frame to another chunk.
func (c *Conn) move(in *chunk) {
	have := copy(in.mem, c.in.mem[c.r:c.w])
	c.in.Release()
	c.in, c.r, c.w = in, 0, have
}

// expects reports whether a frame may get its memory before its bytes: memory is plentiful, and this peer has sent a frame of at
// least half that size before. Batches of one producer differ in size, and a chunk that grows step by step is copied at each step.
func (c *Conn) expects(end int) bool { return end <= 2*c.lastBig && c.srv.memory.plenty() }

// admit charges n more bytes for a half frame, whose chunk then has size bytes. end is the frame's length.
func (c *Conn) admit(n, size, end int) bool {
	if !c.mayClaim(size, end) || !c.srv.memory.admit(n, end) {
		return false
	}
	c.claimFor(size, end)
	return true
}

// admitChunk is admit for a new chunk of size bytes, which it returns; nil if the budget refuses.
func (c *Conn) admitChunk(size, end int) *chunk {
	if !c.mayClaim(size, end) {
		return nil
	}
	k := c.loop.stock.take(size)
	if k == nil {
		if !c.srv.memory.admit(size, end) {
			return nil
		}
		k = c.loop.stock.alloc(size)
	}
	c.claimFor(size, end)
	return k
}

// mayClaim reports whether a half frame of the length end may have size bytes. If all half frames together claim too much
// for that length, this one must claim more than all others.
func (c *Conn) mayClaim(size, end int) bool {
	if size <= c.claimed {
		return true
	}
	m := c.srv.memory
	others := m.half.Load() - int64(c.claimed)
	limit := max(m.share(c.known()), m.total-4*int64(end))
	fits := func(size int) bool { return others+int64(size) <= limit || int64(size) > others }
	return fits(size) && fits(sizeFor(end))
}

// claimFor raises the claim of a half frame that has got size bytes. Once a part of it has come, a peer that was answered
// before claims the whole frame. Otherwise several that come at once would each wait for what the others hold.
func (c *Conn) claimFor(size, end int) {
	if c.known() && c.w-c.r >= end/claimPart {
		size = sizeFor(end)
	}
	c.claim(max(size, c.claimed))
}

// claim sets how much the half frame counts in memory.half.
func (c *Conn) claim(n int) {
	c.loop.stock.claim(int64(n - c.claimed))
	c.claimed = n
}

// widen makes room for more of the half frame, whose length is known. The chunk grows to four times the bytes that have come, or in
// steps when it is large. If the budget refuses, widen returns false, and the connection is on the waiting list.
func (c *Conn) widen() bool {
	m := c.srv.memory
	k := c.in
	end, _, _ := frameEnd(k.mem[c.r:c.w], c.maxFrame)
	have, room := c.w-c.r, len(k.mem)-c.w
	if c.r+end <= len(k.mem) || room > 0 && (room >= len(k.mem)/4 || k.class == mappedClass) {
		c.loop.gotMemory(c)
		return true
	}
	alone := k.refs.Load() == 1
	if alone && end <= len(k.mem) {
		// The frames before it were released: there is room at the front.
		c.r, c.w = 0, copy(k.mem, k.mem[c.r:c.w])
		c.loop.gotMemory(c)
		return true
	}
	target := min(end, 4*have)
	if c.expects(end) {
		target = end
	} else if largest := chunkClasses[len(chunkClasses)-1]; target > largest {
		target = min(end, max(have+max(mapStepBytes, have/4), largest))
	}
	size := sizeFor(target)
	if k.class == mappedClass && c.r == 0 && alone {
		if !c.admit(size-len(k.mem), size, end) {
			c.loop.waitForMemory(c)
			return false
		}
		m.grow(k, size)
	} else {
		in := c.admitChunk(size, end)
		if in == nil {
			if room > 0 {
				return true
			}
			c.loop.waitForMemory(c)
			return false
		}
		c.move(in)
	}
	c.loop.gotMemory(c)
	return true
}

// dropIn releases the chunk of a connection whose bytes were delivered or are no longer needed.
func (c *Conn) dropIn() {
	if c.in == nil {
		return
	}
	c.lastBig = c.r
	c.claim(0)
	c.in.Release()
	c.in, c.r, c.w = nil, 0, 0
	c.loop.half.remove(c)
	c.loop.gotMemory(c)
}
