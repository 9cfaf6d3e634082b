package bench

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// rawSocket is the net.Conn of a raw connection while it is opened, and below crypto/tls. The descriptor is non-blocking: an
// empty socket is an error after which crypto/tls can continue, and written bytes wait in out.
type rawSocket struct {
	fd       int
	conn     *tls.Conn
	blocking bool // while the connection is opened, Read sends out and waits
	out      []byte
	outAt    int
}

// rawAgain is the error of Read on an empty socket.
type rawAgain struct{}

func (rawAgain) Error() string   { return "nothing to read" }
func (rawAgain) Timeout() bool   { return true }
func (rawAgain) Temporary() bool { return true }

var errRawAgain net.Error = rawAgain{}

func (t *rawSocket) Read(p []byte) (int, error) {
	for {
		if t.blocking {
			if err := errors.Join(t.flushAll(), wait(t.fd, unix.POLLIN)); err != nil {
				return 0, err
			}
		}
		n, err := read(t.fd, p)
		switch {
		case errors.Is(err, unix.EAGAIN) && t.blocking:
			continue
		case errors.Is(err, unix.EAGAIN):
			return 0, errRawAgain
		case err == nil && n == 0:
			return 0, io.EOF
		}
		return n, err
	}
}

func (t *rawSocket) Write(b []byte) (int, error) {
	t.out = append(t.out, b...)
	return len(b), nil
}

// flush writes the waiting bytes. more is true if the socket accepted all of them.
func (t *rawSocket) flush() (more bool, err error) {
	for t.outAt < len(t.out) {
		part := [1]unix.Iovec{{Base: &t.out[t.outAt]}}
		part[0].SetLen(len(t.out) - t.outAt)
		n, err := writev(t.fd, part[:])
		if errors.Is(err, unix.EAGAIN) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		t.outAt += n
	}
	t.out, t.outAt = t.out[:0], 0
	return true, nil
}

// flushAll is flush, but waits until the socket has accepted all bytes.
func (t *rawSocket) flushAll() error {
	for {
		more, err := t.flush()
		if more || err != nil {
			return err
		}
		if err := wait(t.fd, unix.POLLOUT); err != nil {
			return err
		}
	}
}

func wait(fd int, events int16) error {
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, int(callWait.Milliseconds()))
		if n == 0 && err == nil {
			return os.ErrDeadlineExceeded
		}
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// read decrypts received data until buf is full or the socket is empty.
func (t *rawSocket) read(buf []byte) (n int, err error) {
	for n < len(buf) {
		var m int
		m, err = t.conn.Read(buf[n:])
		if n += m; err != nil {
			break
		}
	}
	switch {
	case n > 0:
		return n, nil // the next call returns the error
	case errors.Is(err, errRawAgain):
		return 0, unix.EAGAIN
	case errors.Is(err, io.EOF):
		return 0, nil
	}
	return 0, err
}

// flushTLS encrypts and writes the waiting requests, as flush does without TLS.
func (c *rawConn) flushTLS() (more bool, err error) {
	t := c.tls
	for {
		if more, err := t.flush(); !more || err != nil {
			return more, err
		}
		if len(c.out) == 0 {
			return true, nil
		}
		for p := range c.unwritten {
			if _, err := t.conn.Write(p); err != nil {
				return false, err
			}
		}
		c.out, c.large = c.out[:0], c.large[:0]
	}
}

// The other methods of net.Conn.

func (t *rawSocket) Close() error                     { return nil }
func (t *rawSocket) LocalAddr() net.Addr              { return nil }
func (t *rawSocket) RemoteAddr() net.Addr             { return nil }
func (t *rawSocket) SetDeadline(time.Time) error      { return nil }
func (t *rawSocket) SetReadDeadline(time.Time) error  { return nil }
func (t *rawSocket) SetWriteDeadline(time.Time) error { return nil }
