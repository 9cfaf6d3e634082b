package netpoll

import (
	"crypto/tls"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/rush"
)

// handshakeBytesMax is what a peer may send before its handshake has succeeded.
const handshakeBytesMax = 64 << 10

// ErrLeftWaiting is what ListenOptions.Refused gets for a peer that closed its connection while its handshake waited for those of others.
var ErrLeftWaiting = errors.New("netpoll: the client gave up while its TLS handshake waited for others")

var (
	errGivenUp       = errors.New("netpoll: the connection was closed during its TLS handshake")
	errLongHandshake = errors.New("netpoll: TLS handshake of more than 64 KiB")
	errNoTLS         = errors.New("netpoll: there is no TLS configuration")
)

// handshake is a TLS handshake under way. crypto/tls cannot resume one that stopped, so each has a goroutine from the
// peer's first bytes on. The goroutine reads and writes the socket. The loop only signals events to it, and closes the
// descriptor after it has ended.
type handshake struct {
	running bool          // there is a goroutine, until shaken runs; the loop only
	events  chan struct{} // holds one if something happened since the last wait
	quit    chan struct{} // closed when the connection is given up
	left    atomic.Bool   // the peer has closed the connection before the server's first message
	gate    *rush.Gate    // limits the handshakes that compute
	inside  bool          // this handshake has passed the gate
	came    int           // bytes received
	err     error         // the outcome
}

func newHandshake(gate *rush.Gate) *handshake {
	return &handshake{events: make(chan struct{}, 1), quit: make(chan struct{}), gate: gate}
}

// noteActivity notes that an untrusted peer has sent something. It returns true if the event was for its handshake.
func (c *Conn) noteActivity(events uint32) bool {
	if !c.paused {
		c.lastActivity.Store(c.loop.now)
	}
	if c.tls == nil || c.tls.hand == nil {
		return false
	}
	h := c.tls.hand
	// A peer cannot finish without the server's first message. After that message it may have finished, and sent requests.
	if c.hup && !c.greeted.Load() {
		h.left.Store(true)
		c.loop.counts.badHands++
		c.Close(io.EOF)
		return true
	}
	c.lastActivity.Store(notSilent) // until the handshake waits for the peer
	if !h.running {
		if events&^unix.EPOLLOUT == 0 {
			c.lastActivity.Store(c.loop.now)
			return true // the peer has sent nothing yet
		}
		h.running = true
		go c.shakeHands()
	}
	select {
	case h.events <- struct{}{}:
	default:
	}
	return true
}

// shakeHands is the goroutine of a handshake.
func (c *Conn) shakeHands() {
	t := c.tls
	h := t.hand
	if h.err = h.begin(c); h.err == nil {
		h.err = t.shake()
		h.rest()
	}
	if refused := c.from.o.Refused; refused != nil && h.err != nil && !errors.Is(h.err, errGivenUp) && !errors.Is(h.err, io.EOF) {
		refused(c.remote, h.err)
	}
	c.loop.Post((*shaken)(c))
}

func (t *secure) shake() error {
	config := t.c.from.o.TLS()
	if config == nil {
		return errNoTLS
	}
	if !config.DynamicRecordSizingDisabled {
		config = config.Clone()
		config.DynamicRecordSizingDisabled = true // small records are for browsers
	}
	t.conn = tls.Server(t, config)
	if err := t.conn.Handshake(); err != nil {
		return err
	}
	t.peers = t.conn.ConnectionState().PeerCertificates
	return nil
}

// begin waits until the handshake may compute. One that the server has answered goes before the others.
func (h *handshake) begin(c *Conn) error {
	switch h.inside = h.gate.Enter(c.sentAny, h.quit); {
	case h.inside:
		return nil
	case h.left.Load():
		return ErrLeftWaiting
	default:
		return errGivenUp
	}
}

// rest lets another handshake compute.
func (h *handshake) rest() {
	if h.inside {
		h.inside = false
		h.gate.Leave()
	}
}

// wait returns when the loop has signalled an event.
func (h *handshake) wait(c *Conn) error {
	h.rest()
	c.lastActivity.Store(time.Since(c.loop.start).Milliseconds()) // the loop's clock, beside its thread
	select {
	case <-h.events:
		c.lastActivity.Store(notSilent)
		return h.begin(c)
	case <-h.quit:
		return errGivenUp
	}
}

// read is secure.Read until the handshake has succeeded. It blocks.
func (h *handshake) read(c *Conn, p []byte) (int, error) {
	for {
		n, errno := recvBytes(c.fd, p)
		switch {
		case errno == unix.EAGAIN:
			if err := h.wait(c); err != nil {
				return 0, err
			}
			continue
		case errno != 0:
			return 0, errno
		case n == 0:
			return 0, io.EOF
		}
		if h.came += n; h.came > handshakeBytesMax {
			return 0, errLongHandshake
		}
		return n, nil
	}
}

// write is secure.Write until the handshake has succeeded. It blocks.
func (h *handshake) write(c *Conn, b []byte) (int, error) {
	c.answered() // first, because the loop may see the peer's reaction before send has returned
	for done := 0; done < len(b); {
		n, errno := sendBytes(c.fd, b[done:])
		switch {
		case errno == unix.EAGAIN:
			if err := h.wait(c); err != nil {
				return done, err
			}
		case errno != 0:
			return done, errno
		}
		done += n
	}
	return len(b), nil
}

// shaken handles the end of a handshake, on the loop.
type shaken Conn

// Run implements Task.
func (k *shaken) Run() {
	c := (*Conn)(k)
	l, h := c.loop, c.tls.hand
	h.running = false
	switch {
	case c.state.Load() == stateClosed: // the descriptor was kept for the goroutine
		c.leave()
	case c.state.Load() == stateClosing: // shut follows
	case h.err != nil:
		l.counts.badHands++
		c.Close(h.err)
	default:
		l.counts.hands++
		c.tls.hand = nil
		if !c.from.o.Login {
			c.Trust()
		}
		c.open()
		c.readable = true // bytes that came with the handshake, or that crypto/tls has read already, bring no event
		l.markReady(c)
	}
}

// giveUp is shut for a connection for which OnOpen was not called: its handshake is under way, or has failed.
func (c *Conn) giveUp() {
	h := c.tls.hand
	c.state.Store(stateClosed)
	c.loop.counts.closed(c.reason)
	switch {
	case h.running:
		close(h.quit)
	case h.err != nil: // the peer should get the alert with the reason
		c.depart(c.sentAny && !isSocket(h.err))
	default:
		c.leave()
	}
}
