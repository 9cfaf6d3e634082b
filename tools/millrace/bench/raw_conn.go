package bench

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sys/unix"
)

// The sizes of the largest batch that is copied into the buffer of the connection. Larger ones are written from where they are.
const (
	rawCopyMax     = 16 << 10
	rawCopyWideMax = 2 << 10 // in plain text with several batches a request, where one request fills a write
)

// rawResponseMax bounds a Produce response, which may have an error message for every record.
const rawResponseMax = 64 << 20

// rawWritePieces is the most pieces of one writev call, the kernel's UIO_MAXIOV.
const rawWritePieces = 1024

// rawConn is one connection of a raw load, with at most Inflight requests in flight. Only its thread uses it.
type rawConn struct {
	fd          int
	tls         *rawSocket // nil means plain text
	index       int32      // index in the thread's connections
	producer    rawProducer
	correlation uint32
	under       []rawRequest // ring of requests without a response
	first, n    int          // start and length of the ring in under

	out      []byte // encoded requests, written up to outAt
	outAt    int
	large    []rawLarge // written up to the index largeAt
	largeAt  int
	copyMax  int
	pieces   []unix.Iovec
	watching bool // epoll reports room in the socket
	in       []byte
	refused  time.Time // no request before this time, because the broker refused one
	broken   bool
}

// rawLarge is the unwritten rest of a batch's body, which belongs before the position at in rawConn.out.
type rawLarge struct {
	at   int
	data []byte
}

// open connects to a leader, authenticates and gets a producer id, as far as the options ask for that.
func (c *rawConn) open(ctx context.Context, o *Options, leader kadm.BrokerDetail) (err error) {
	address := addressOf(leader)
	if c.fd, err = dialRaw(address); err != nil {
		return err
	}
	socket := &rawSocket{fd: c.fd, blocking: true}
	s := session{socket}
	c.copyMax = rawCopyMax
	if o.TLS != nil {
		socket.conn = tls.Client(socket, o.TLS(leader.Host))
		if err := socket.conn.Handshake(); err != nil {
			return fmt.Errorf("TLS with %s: %w", leader.Host, err)
		}
		c.tls, s.conn = socket, socket.conn
	} else if c.producer.width > 1 {
		c.copyMax = rawCopyWideMax
	}
	if o.SASL != nil {
		lifetime, err := s.authenticate(ctx, o.SASL, address)
		if err != nil {
			return fmt.Errorf("authenticate at %s: %w", address, err)
		}
		if lifetime > 0 && lifetime < o.Warmup+o.Duration {
			return fmt.Errorf("%s ends a session after %s, and raw mode authenticates only once: use a shorter --duration", address, lifetime)
		}
	}
	if p := &c.producer; o.Idempotent {
		if p.id, p.epoch, err = s.initProducer(ctx); err != nil {
			return fmt.Errorf("get a producer id from %s: %w", address, err)
		}
		p.sequences = make([]int32, len(p.places))
	}
	socket.blocking = false
	return socket.flushAll()
}

func (c *rawConn) close() {
	if c.fd >= 0 {
		_ = unix.Close(c.fd) // requests without a response are counted as failed
		c.fd = -1
	}
}

// dialRaw connects to a broker without Go's network poller.
func dialRaw(address string) (int, error) {
	tcp, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return -1, err
	}
	domain, sa := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Port: tcp.Port, Addr: [16]byte(tcp.IP.To16())})
	if ip := tcp.IP.To4(); ip != nil {
		domain, sa = unix.AF_INET, &unix.SockaddrInet4{Port: tcp.Port, Addr: [4]byte(ip)}
	}
	fd, err := unix.Socket(domain, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	err = unix.Connect(fd, sa)
	for errors.Is(err, unix.EINTR) {
		err = unix.Connect(fd, sa)
	}
	if err = errors.Join(err, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), unix.SetNonblock(fd, true)); err != nil {
		_ = unix.Close(fd)
		return -1, fmt.Errorf("connect %s: %w", address, err)
	}
	return fd, nil
}

// room reports whether the connection can take one more request now.
func (c *rawConn) room(now time.Time) bool {
	return !c.broken && c.n < len(c.under) && len(c.large) == 0 && (c.refused.IsZero() || !now.Before(c.refused))
}

// request returns the request in flight at position i, where 0 is the oldest.
func (c *rawConn) request(i int) *rawRequest {
	if i += c.first; i >= len(c.under) {
		i -= len(c.under)
	}
	return &c.under[i]
}

// unwritten yields the bytes that wait to be written, in order. No piece is empty.
func (c *rawConn) unwritten(yield func([]byte) bool) {
	at := c.outAt
	for _, l := range c.large[c.largeAt:] {
		if at < l.at && !yield(c.out[at:l.at]) || !yield(l.data) {
			return
		}
		at = l.at
	}
	if at < len(c.out) {
		yield(c.out[at:])
	}
}

// advance drops n bytes that have been written.
func (c *rawConn) advance(n int) {
	for ; c.largeAt < len(c.large); c.largeAt++ {
		l := &c.large[c.largeAt]
		before := min(n, l.at-c.outAt)
		inside := min(n-before, len(l.data))
		c.outAt, l.data, n = c.outAt+before, l.data[inside:], n-before-inside
		if len(l.data) > 0 {
			return
		}
	}
	if c.outAt += n; c.outAt == len(c.out) {
		c.out, c.outAt, c.large, c.largeAt = c.out[:0], 0, c.large[:0], 0
	}
}

// flush writes the waiting requests. more is true if the socket accepted all of them, so that another one may be
// queued.
func (c *rawConn) flush() (more bool, err error) {
	if c.tls != nil {
		return c.flushTLS()
	}
	for len(c.out) > 0 {
		c.pieces = c.pieces[:0]
		for b := range c.unwritten {
			piece := unix.Iovec{Base: &b[0]}
			piece.SetLen(len(b))
			if c.pieces = append(c.pieces, piece); len(c.pieces) == rawWritePieces {
				break
			}
		}
		written, err := writev(c.fd, c.pieces)
		if errors.Is(err, unix.EAGAIN) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		c.advance(written)
	}
	return true, nil
}

// fill reads received data and calls take for every complete response.
func (c *rawConn) fill(buf []byte, take func(response []byte) error) error {
	var n int
	var err error
	if c.tls != nil {
		n, err = c.tls.read(buf)
	} else {
		n, err = read(c.fd, buf)
	}
	switch {
	case errors.Is(err, unix.EAGAIN):
		return nil
	case err != nil:
		return err
	case n == 0:
		return io.ErrUnexpectedEOF
	}
	data := buf[:n]
	if len(c.in) > 0 {
		c.in = append(c.in, data...)
		data = c.in
	}
	for len(data) >= 4 {
		size := int(binary.BigEndian.Uint32(data))
		if size < 4 || size > rawResponseMax {
			return fmt.Errorf("a response announces %d bytes", size)
		}
		if len(data) < 4+size {
			break
		}
		if err := take(data[4 : 4+size]); err != nil {
			return err
		}
		data = data[4+size:]
	}
	c.in = append(c.in[:0], data...)
	if c.tls != nil && n == len(buf) {
		return c.fill(buf, take) // epoll does not report what crypto/tls has buffered
	}
	return nil
}

// pop removes the oldest request in flight, which the response must belong to, and returns it with its outcomes. It is
// valid until the next request is queued.
func (c *rawConn) pop(response []byte, plan *rawPlan) (*rawRequest, error) {
	want := c.correlation - uint32(c.n)
	if got := binary.BigEndian.Uint32(response); c.n == 0 || got != want {
		return nil, fmt.Errorf("response %d arrived where %d was expected", got, want)
	}
	r := c.request(0)
	if err := r.decode(response, plan); err != nil {
		return nil, err
	}
	if c.first++; c.first == len(c.under) {
		c.first = 0
	}
	c.n--
	return r, nil
}
