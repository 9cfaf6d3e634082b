package netpoll

import (
	"math"

	"golang.org/x/sys/unix"
)

// goneConn is a connection that its peer has reset, or that TCP has given up. Linux then empties the send queue and keeps the
// receive queue: recv returns its bytes before it reports the error. The connection delivers these requests under the usual
// limits, because a peer that expects no answers counts on them. It drops the answers.
type goneConn Conn

// begin notes that the peer is gone. The loop's thread only, and not during a handshake.
func (g *goneConn) begin() {
	c := (*Conn)(g)
	c.gone, c.hup, c.readable = true, true, true
	c.stuck, c.ending = false, false // nothing is sent or encrypted any more
	c.active = c.loop.now
	c.loop.markDirty(c)
}

// dropAnswers drops the answers whose turn has come.
func (g *goneConn) dropAnswers() {
	c := (*Conn)(g)
	for c.outFront != nil {
		c.sent(c.outFront.left(math.MaxInt))
	}
	if c.tls != nil {
		c.tls.drop()
	}
}

// read is Conn.read. It closes a connection that may not read and has nothing left to deliver, because the handler may wait long
// for a request whose answer is of no use. Any other is read when its pause ends, or closed after IdleTimeout without a delivery.
func (g *goneConn) read() {
	c := (*Conn)(g)
	frames := c.loop.counts.frames
	if c.readShare(); c.loop.counts.frames != frames {
		c.active = c.loop.now
	}
	if !c.Closed() && !c.mayRead() && (c.loop.drain || !g.hasMore()) {
		c.fail(socketError(c.fd))
	}
}

// hasMore reports whether a whole frame waits, or bytes that were not read yet.
func (g *goneConn) hasMore() bool {
	if g.in != nil {
		if end, known, err := frameEnd(g.in.mem[g.r:g.w], g.maxFrame); err == nil && known && g.r+end <= g.w {
			return true
		}
	}
	if g.tls != nil {
		return g.tls.peek()
	}
	unread, err := unix.IoctlGetInt(g.fd, unix.SIOCINQ)
	return err == nil && unread > 0
}

// hasEnded reports whether both directions of a socket have ended. The error of a send does not tell: it may be that of a file.
func hasEnded(fd int) bool {
	fds := []unix.PollFd{{Fd: int32(fd)}}
	for {
		if _, err := unix.Poll(fds, 0); err != unix.EINTR {
			return fds[0].Revents&(unix.POLLHUP|unix.POLLERR) != 0
		}
	}
}
