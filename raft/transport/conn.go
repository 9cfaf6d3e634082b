package transport

import (
	"bufio"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Conn is one stream between two nodes that have identified each other. It must have one reader; writers share a
// lock.
type Conn struct {
	net    net.Conn // socket, or the TLS above it
	socket net.Conn
	sealer *sealer // nil without TLS
	in     *bufio.Reader
	peer   Identity
	kind   Kind
	wire   uint16
	write  struct {
		sync.Mutex
		timeout time.Duration
		// Memory that each frame uses again. left is a field because net.Buffers.WriteTo would move a variable to the heap.
		lead, file  []byte
		pieces      []Piece
		parts, left net.Buffers
		try         tryState
	}
	onClose func()
	heard   atomic.Int64 // when the last frame arrived, in nanoseconds of elapsed
	once    sync.Once
	closed  chan struct{}
	reason  error // why the connection ended; valid once closed is closed
}

// Errors of a connection's end.
var (
	ErrClosed = errors.New("transport: connection is closed")
	ErrSilent = errors.New("transport: the peer has fallen silent")
)

func newConn(c net.Conn, writeTimeout time.Duration) *Conn {
	conn := &Conn{net: c, socket: c, in: bufio.NewReaderSize(c, 64<<10), closed: make(chan struct{})}
	conn.write.timeout = writeTimeout
	conn.write.try.open(c)
	return conn
}

// Peer returns the node at the other end, as the handshake identified it.
func (c *Conn) Peer() Identity { return c.peer }

// Kind returns the kind of stream.
func (c *Conn) Kind() Kind { return c.kind }

// Wire returns the wire version that both ends use.
func (c *Conn) Wire() uint16 { return c.wire }

// ReadFrame returns the next frame of this stream, of at most limit bytes. The caller owns the payload. ReadFrame
// also answers pings, so a stream must be read for its peer to keep it open.
func (c *Conn) ReadFrame(limit int) (frameType byte, payload []byte, err error) {
	for {
		frameType, payload, err = readFrame(c.in, limit)
		if err != nil {
			return 0, nil, err
		}
		own, err := c.arrived(frameType)
		if err != nil {
			return 0, nil, err
		}
		if !own {
			return frameType, payload, nil
		}
	}
}

// arrived records the time of a frame, and handles the frames of this package itself.
func (c *Conn) arrived(frameType byte) (own bool, err error) {
	c.heard.Store(elapsed())
	switch {
	case frameType == framePing:
		return true, c.writeFrame(framePong)
	case frameType == framePong:
		return true, nil
	case frameType >= firstOwnType:
		return false, ErrFrameMagic // a handshake frame after the handshake
	}
	return false, nil
}

// WriteFrame writes one frame whose payload consists of parts. The caller may reuse the parts afterwards.
func (c *Conn) WriteFrame(frameType byte, parts ...[]byte) error {
	if frameType >= firstOwnType {
		panic("BUG: transport: a stream uses a frame type of the handshake")
	}
	return c.writeFrame(frameType, parts...)
}

// leadMax is the size of the largest buffer for a header and a head that is kept for the next frame.
const leadMax = 64 << 10

// lead returns n bytes for a header, followed by a copy of head. The write lock must be held.
func (c *Conn) lead(n int, head []byte) []byte {
	lead := append(slices.Grow(c.write.lead[:0], n+len(head))[:n], head...)
	if cap(lead) <= leadMax {
		c.write.lead = lead
	}
	return lead
}

func (c *Conn) writeFrame(frameType byte, parts ...[]byte) error {
	c.write.Lock()
	defer c.write.Unlock()
	if err := c.flushRest(); err != nil {
		return err
	}
	lead := c.lead(frameHeader, nil)
	if err := putHeader((*[frameHeader]byte)(lead), frameType, parts...); err != nil {
		return err
	}
	pieces := append(c.write.pieces[:0], Piece{Mem: lead})
	for _, p := range parts {
		if len(p) > 0 {
			pieces = append(pieces, Piece{Mem: p})
		}
	}
	return c.writePieces(pieces, 0, nil)
}

// Done returns a channel that is closed when the connection ends.
func (c *Conn) Done() <-chan struct{} { return c.closed }

// Close closes the connection. It may be called at any time and more than once.
func (c *Conn) Close() error {
	c.close(ErrClosed)
	return nil
}

func (c *Conn) close(reason error) {
	c.once.Do(func() {
		c.reason = reason
		close(c.closed)
		_ = c.net.Close()
		if c.onClose != nil {
			c.onClose()
		}
	})
}

// KeepAlive pings the peer every interval, and closes the connection if nothing has arrived for silence. Both ends
// must have a running reader. A pause of this process does not count as silence of the peer.
func (c *Conn) KeepAlive(interval, silence time.Duration) {
	last := elapsed()
	c.heard.Store(last)
	for {
		select {
		case <-c.closed:
			return
		case <-time.After(interval):
		}
		t := elapsed()
		if t-last > int64(silence/2+interval) {
			c.heard.Store(t)
		}
		last = t
		if t-c.heard.Load() > int64(silence) {
			c.close(ErrSilent)
			return
		}
		if c.write.TryLock() { // a frame that is being written replaces the ping, and its deadline bounds it
			c.write.Unlock()
			if err := c.writeFrame(framePing); err != nil {
				return
			}
		}
	}
}
