package netpoll

import (
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Reasons for which a connection is closed, as OnClose reports them. If the peer has closed its side, the reason is io.EOF.
var (
	ErrServerClosed = errors.New("netpoll: server closed")
	ErrIdle         = errors.New("netpoll: idle for too long")
	ErrFrameTimeout = errors.New("netpoll: request not received completely in time")
	ErrWriteTimeout = errors.New("netpoll: client did not read its response in time")
	ErrShed         = errors.New("netpoll: incomplete request dropped, because network memory is short")
	ErrSlowReader   = errors.New("netpoll: client does not read its responses, and network memory is short")
	ErrLoginTimeout = errors.New("netpoll: client did not authenticate in time")
	ErrLoginCrowd   = errors.New("netpoll: unauthenticated client was idle while others waited to connect")
	ErrKeyUsed      = errors.New("netpoll: TLS key has encrypted as much as it may")
	ErrShortFile    = errors.New("netpoll: file ends before the range to be sent")
)

// Conn is one connection. Only its loop's thread may use it, except for methods that say otherwise. It is never reused:
// after OnClose its methods have no effect.
type Conn struct {
	// Data belongs to the handler.
	Data any

	loop   *Loop
	srv    *Server
	from   *listener
	fd     int
	gen    uint32 // of the registration with epoll
	id     uint64
	remote netip.AddrPort
	tls    *secure // nil: plain text

	state  atomic.Uint32
	reason error // set by the thread that changed state to closing

	// Reading. in[r:w] are bytes that wait: a half frame, and before it whole frames if they could not be delivered.
	in       *chunk
	r, w     int
	maxFrame int
	lastBig  int // size of the last frame that needed a chunk of its own
	claimed  int // what the half frame counts in memory.half
	began    int64
	active   int64 // when bytes last moved

	readable bool // the socket may have bytes
	hup      bool // the peer has closed its side: read until 0 bytes come
	gone     bool // both directions have ended: no answer can arrive; see goneConn
	paused   bool
	putBack  bool // PutBack was called for the frame that is being delivered
	waits    bool // in begins with a frame that was put back
	inReady  bool
	inDirty  bool
	inPins   bool
	stuck    bool // the socket takes nothing until EPOLLOUT
	broken   bool // the socket has failed: do not try to send the last answers
	sentAny  bool // something was sent to the peer
	// trusted: the peer has authenticated, or need not. Until then lastActivity is when it last sent something, and login is
	// the timer of LoginTimeout. greeted is sentAny for other threads.
	trusted      bool
	greeted      atomic.Bool
	lastActivity atomic.Int64
	login        Timer
	ending       bool // no more frames are delivered: c is closed when those before have been answered
	// lingering: closed for the handler; the descriptor stays open until the peer has had time to take its last answers.
	lingering bool

	frames heldFrames

	slots    slots
	outFront *Response
	outBack  *Response
	outBytes int // of answers replied and not sent, without file parts
	charged  int // the part of them that is charged to the budget because the peer does not take it

	written int64       // bytes that the socket has taken
	askedAt int64       // written, when the peer last sent something
	folios  *heldFolios // nil until a range of a file is sent

	progressed int64 // when the peer last took bytes
	links      [listCount]link
	idle       Timer // for IdleTimeout, then for leaving
}

const (
	stateOpen uint32 = iota
	stateClosing
	stateClosed
)

// Loop is the connection's loop. Any thread.
func (c *Conn) Loop() *Loop { return c.loop }

// ID is unique in the process. Any thread.
func (c *Conn) ID() uint64 { return c.id }

// RemoteAddr is the peer's address; a mapped IPv4 address is given as IPv4. Any thread.
func (c *Conn) RemoteAddr() netip.AddrPort { return c.remote }

// Listener is the address that Server.Listen returned for the peer's listener. Any thread.
func (c *Conn) Listener() net.Addr { return c.from.addr }

// Secure reports whether the connection has TLS. Any thread.
func (c *Conn) Secure() bool { return c.tls != nil }

// PeerCertificates is the verified chain of the peer, its own certificate first; nil if it sent none. Any thread.
func (c *Conn) PeerCertificates() []*x509.Certificate {
	if c.tls == nil {
		return nil
	}
	return c.tls.peers
}

// answered notes that something was sent to the peer.
func (c *Conn) answered() {
	if !c.sentAny {
		c.sentAny = true
		c.greeted.Store(true)
	}
}

// known reports whether the peer may claim a larger share of the memory: it is trusted, and was answered before.
func (c *Conn) known() bool { return c.trusted && c.sentAny }

// Closed reports whether Close was called. Any thread.
func (c *Conn) Closed() bool { return c.state.Load() != stateOpen }

// SetMaxFrameBytes limits later frames, for instance before authentication.
func (c *Conn) SetMaxFrameBytes(n int) { c.maxFrame = min(n, c.srv.opts.MaxFrameBytes) }

// Begin returns the next slot in the order of answers.
func (c *Conn) Begin() Slot { return c.slots.begin() }

// Reply sets the answer of a slot; r then belongs to the connection. Answers leave in the order of their slots, at the
// end of the turn.
func (c *Conn) Reply(s Slot, r *Response) {
	if c.state.Load() == stateClosed {
		r.recycle()
		return
	}
	r.seal()
	c.outBytes += r.inMem
	c.slots.put(s, r)
	c.advance()
	if queued := r.next != nil || c.outBack == r; !queued || r.foreign && c.stuck {
		// The answer waits for an earlier one, perhaps for minutes, or for the peer.
		c.loop.pin(c)
	}
}

// Skip ends a slot for which nothing will be sent.
func (c *Conn) Skip(s Slot) {
	if c.state.Load() == stateClosed {
		return
	}
	c.slots.put(s, skipped)
	c.advance()
}

// unsent reports whether an answer whose turn has come is not sent completely.
func (c *Conn) unsent() bool { return c.outFront != nil || c.tls != nil && len(c.tls.out) > 0 }

// advance queues the answers whose turn it is.
func (c *Conn) advance() {
	moved := false
	for {
		r, ok := c.slots.pop()
		if !ok {
			break
		}
		moved = true
		if r == nil {
			continue
		}
		if c.outBack != nil {
			c.outBack.next = r
		} else {
			c.outFront = r
		}
		c.outBack = r
	}
	if !moved {
		return
	}
	if c.outFront != nil && !c.stuck || c.loop.drain || c.ending {
		c.loop.markDirty(c)
	}
	c.readMore()
}

// Pause stops the delivery of frames. Bytes that were read are kept.
func (c *Conn) Pause() {
	c.paused = true
	c.park()
	if !c.trusted {
		c.lastActivity.Store(notSilent)
	}
}

// PutBack returns a frame that cannot be handled yet, and pauses the connection: the frame is delivered again, before all others,
// after Resume. Only OnFrame may call it, with the frame that it was given, which it must not touch afterwards.
func (c *Conn) PutBack(f Frame) {
	c.paused, c.putBack = true, true
	f.unpin()
}

// Resume continues the delivery, in the next turn.
func (c *Conn) Resume() {
	if c.paused {
		c.paused, c.waits = false, false
		c.began = c.loop.now // the time of the pause does not count
		if !c.trusted {
			c.lastActivity.Store(c.loop.now)
		}
		c.readMore()
	}
}

// readMore makes c read again if there may be something to read.
func (c *Conn) readMore() {
	if c.readable || c.in != nil {
		c.loop.markReady(c)
	}
}

// Close ends the connection for the given reason, on any thread. No frame is
// delivered after it; what was already replied in order gets one chance to leave.
func (c *Conn) Close(reason error) {
	if c.state.CompareAndSwap(stateOpen, stateClosing) {
		c.reason = reason
		c.loop.Post((*closing)(c))
	}
}

// closing is the second half of Close, on the loop.
type closing Conn

// Run implements Task.
func (k *closing) Run() { (*Conn)(k).shut() }

// shut releases everything but the descriptor.
func (c *Conn) shut() {
	if c.tls != nil && c.tls.hand != nil {
		c.giveUp()
		return
	}
	l := c.loop
	if !c.broken && c.unsent() && !c.stuck {
		c.flush()
	}
	c.broken = c.broken || c.gone
	if c.tls != nil && !c.broken && !c.unsent() {
		c.sendCloseAlert()
	}
	linger := !c.broken && !c.unsent() && c.sentAny && lingers(c.reason)
	c.state.Store(stateClosed)
	l.half.remove(c)
	l.blocked.remove(c)
	l.gotMemory(c)
	c.dropIn()
	c.unpark()
	c.slots.drop()
	for r := c.outFront; r != nil; {
		next := r.next
		r.recycle()
		r = next
	}
	c.outFront, c.outBack, c.outBytes = nil, nil, 0
	c.recharge(0)
	c.dropFolios()
	c.idle.Stop()
	l.counts.closed(c.reason)
	c.srv.handler.OnClose(c, c.reason)
	c.depart(linger)
}

// depart closes the descriptor, or lets it linger so that the peer gets its last answers.
func (c *Conn) depart(linger bool) {
	l := c.loop
	if linger && unix.Shutdown(c.fd, unix.SHUT_WR) == nil {
		c.lingering = true
		c.progressed = l.now
		c.idle = l.After(arrivalTime, (*leaving)(c))
		c.discard()
		return
	}
	c.leave()
}

// lingers reports whether a connection that is closed for this reason may have answers under way that the peer should get.
func lingers(reason error) bool {
	for _, r := range [...]error{ErrIdle, ErrFrameTimeout, ErrWriteTimeout, ErrShed, ErrSlowReader, ErrShortFile, ErrLoginTimeout, ErrLoginCrowd} {
		if errors.Is(reason, r) {
			return false
		}
	}
	_, garbage := errors.AsType[*FrameSizeError](reason)
	return !garbage
}

// discard reads and drops what the peer still sends. Bytes that are left unread would make the kernel reset the
// connection and drop answers under way. A peer that sends faster is read again in the next turn, until leaving ends that.
func (c *Conn) discard() {
	for range 64 {
		b := c.loop.window(recvScarceBytes)
		if b == nil {
			return // no memory: leaving follows
		}
		c.loop.iov[0].Base = &b[0]
		c.loop.iov[0].SetLen(len(b))
		n, errno := recv(c.fd, c.loop.iov[:1])
		if errno == unix.EAGAIN {
			return // leaving follows, or the peer's end
		}
		if errno != 0 || n == 0 {
			c.leave()
			return
		}
	}
	c.loop.markReady(c)
}

// leave is the only place where a connection's descriptor is closed.
func (c *Conn) leave() {
	if c.fd < 0 {
		return
	}
	c.idle.Stop()
	if !c.trusted {
		c.login.Stop()
		c.srv.strangers.leave(c)
	}
	if c.tls != nil {
		c.tls.end()
	}
	delete(c.loop.conns, int32(c.fd))
	_ = unix.Close(c.fd) // also ends the registration: there is no copy of the descriptor
	c.fd = -1
	c.srv.left(c)
}

// leaving closes the descriptor once the peer's kernel has confirmed all answers, or after lingerTime.
type leaving Conn

// Run implements Task.
func (k *leaving) Run() {
	c := (*Conn)(k)
	if under, err := unix.IoctlGetInt(c.fd, unix.TIOCOUTQ); err == nil && under > 0 && c.loop.now-c.progressed < lingerTime.Milliseconds() {
		c.idle = c.loop.After(arrivalTime, k)
		return
	}
	c.leave()
}

// fail closes a connection whose socket can no longer be used.
func (c *Conn) fail(err error) {
	c.broken = true
	c.Close(err)
}

// handle handles an event of the socket.
func (c *Conn) handle(events uint32) {
	if c.Closed() {
		if c.lingering && events&^unix.EPOLLOUT != 0 {
			c.discard()
		}
		return
	}
	ended := events&(unix.EPOLLERR|unix.EPOLLHUP) != 0
	if ended {
		c.hup, c.gone = true, true
	}
	if events&unix.EPOLLRDHUP != 0 {
		c.hup = true
	}
	if !c.trusted && c.noteActivity(events) {
		return
	}
	if ended {
		(*goneConn)(c).begin()
	}
	if events&unix.EPOLLOUT != 0 && c.stuck {
		c.stuck = false
		c.loop.markDirty(c)
	}
	if events&(unix.EPOLLIN|unix.EPOLLRDHUP|unix.EPOLLERR|unix.EPOLLHUP) != 0 {
		c.readable = true
		if !c.inReady {
			c.read()
		}
	}
}

// socketError returns why a socket has failed.
func socketError(fd int) error {
	if n, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR); err == nil && n != 0 {
		return unix.Errno(n)
	}
	return io.EOF
}

// heldFrames accounts for the frames that a connection has delivered to the handler.
type heldFrames struct {
	// held counts the bytes of delivered frames that were not released. The loop sets starved when it stops reading
	// because of them. The release that brings held below the limit clears it and posts the connection.
	held    atomic.Int64
	starved atomic.Bool
	// parked is what the connection counts in memory.parked, from a Pause until the handler has released all its frames.
	// lastParked keeps that value until the delivery of the next frame after that.
	parked     atomic.Int64
	lastParked int64
}

// hold charges a frame that is about to be delivered.
func (c *Conn) hold(n int) {
	if c.frames.held.Add(int64(n)) == int64(n) {
		c.frames.lastParked = 0
	}
}

// unhold is hold's inverse, on any thread.
func (c *Conn) unhold(n int) {
	held := c.frames.held.Add(int64(-n))
	if held == 0 {
		c.unpark()
	}
	if c.frames.starved.Load() && held < c.srv.opts.ConnMemory && c.frames.starved.CompareAndSwap(true, false) {
		c.loop.Post((*reading)(c))
	}
}

// reading makes a connection read again that had stopped because of the frames that the handler held.
type reading Conn

// Run implements Task.
func (k *reading) Run() {
	if c := (*Conn)(k); !c.Closed() {
		c.readMore()
	}
}
