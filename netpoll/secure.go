package netpoll

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

const (
	recordBytes = 16 << 10 // the most plaintext in a TLS record
	// sealBytes is how much is encrypted at a time: what a socket soon takes. With headers, tags and short messages of
	// crypto/tls it fits into sealedBytes.
	sealBytes   = 63 << 10
	sealedBytes = 64 << 10
	// sealTimes is how many times that is encrypted for one call, if the socket has room for all of it. Each call wakes
	// the peer.
	sealTimes = 4
	// ownWordsMax is how much crypto/tls may write by itself (answers to key updates, alerts) while the peer takes nothing.
	ownWordsMax = 64 << 10
	// keyBytesMax is how much one key of AES-GCM may encrypt (RFC 8446, 5.5). Go never renews its keys.
	keyBytesMax = 1 << 38
)

// secure is the TLS of a connection: a tls.Conn, and the net.Conn below it. It belongs to the goroutine of the
// handshake, and after that to the loop.
//
//	socket -> Read -> tls.Conn (decrypts in its own buffer) -> landing chunk, or the half frame's
//	parts of answers -> Loop.plain, where they are small -> tls.Conn -> Write -> out -> socket
//
// Messages that crypto/tls writes by itself come through Write, too.
type secure struct {
	c    *Conn
	conn *tls.Conn
	hand *handshake // nil once it has succeeded
	err  error      // why conn returned no more bytes; nil: it may have more
	dry  bool       // the socket was emptied: the next byte brings an event
	// peeked has the byte that peek has decrypted, which read returns first.
	peeked []byte

	// out has the encrypted bytes that wait for the socket. It is in Loop.sealed while push runs, and otherwise in
	// kept, which is charged.
	out  []byte
	kept *chunk
	own  int // bytes of out that crypto/tls wrote while it read

	buffer int   // size of conn's input buffer, which is charged
	used   int64 // bytes that the key has encrypted

	peers []*x509.Certificate
}

// again is the error of Read on an empty socket. crypto/tls continues after a temporary error.
type again struct{}

func (again) Error() string   { return "netpoll: nothing to read" }
func (again) Timeout() bool   { return true }
func (again) Temporary() bool { return true }

var errAgain net.Error = again{}

// Read implements net.Conn for crypto/tls. It returns either bytes or an error.
func (t *secure) Read(p []byte) (int, error) {
	if grown := len(p) - t.buffer; grown > 0 {
		t.c.srv.memory.charge(grown)
		t.buffer = len(p)
	}
	if t.hand != nil {
		return t.hand.read(t.c, p)
	}
	if t.dry {
		return 0, errAgain
	}
	n, errno := recvBytes(t.c.fd, p)
	switch {
	case errno == unix.EAGAIN:
		return 0, errAgain
	case errno != 0:
		return 0, errno
	case n == 0:
		return 0, io.EOF
	}
	t.c.loop.counts.bytesIn += uint64(n)
	t.dry = n < len(p) && !t.c.hup
	return n, nil
}

// Write implements net.Conn for crypto/tls. After the handshake it accepts everything, because tls.Conn cannot write
// after an error.
func (t *secure) Write(b []byte) (int, error) {
	if t.hand != nil {
		return t.hand.write(t.c, b)
	}
	if cap(t.out)-len(t.out) < len(b) {
		t.keep(len(b))
	}
	t.out = append(t.out, b...)
	return len(b), nil
}

// keep moves the bytes that wait for the socket to charged memory with room for more.
func (t *secure) keep(more int) {
	m := t.c.srv.memory
	n := len(t.out) + more
	m.charge(sizeFor(n))
	k := m.alloc(n)
	t.out = k.mem[:copy(k.mem, t.out)]
	if t.kept != nil {
		t.kept.Release()
	}
	t.kept = k
	t.c.srv.scheduleTrim()
}

// drop drops the bytes that wait for the socket.
func (t *secure) drop() {
	if t.kept != nil {
		t.kept.Release()
	}
	t.out, t.kept, t.own = nil, nil, 0
}

// end releases all memory, when the descriptor is closed.
func (t *secure) end() {
	t.drop()
	t.c.srv.memory.uncharge(t.buffer)
	t.buffer, t.conn = 0, nil
}

// read decrypts into b until b is full or t.err is set.
func (t *secure) read(b []byte) (n int) {
	if len(t.peeked) > 0 {
		n, t.peeked = copy(b, t.peeked), nil
	}
	for n < len(b) && t.err == nil {
		var m int
		m, t.err = t.conn.Read(b[n:])
		n += m
	}
	return n
}

// peek reports whether read would return a byte, for a socket that has ended. Its unread bytes do not tell: they may be an alert,
// and conn may have read more than it has returned.
func (t *secure) peek() bool {
	t.dry = false
	b := make([]byte, 1)
	t.peeked = b[:t.read(b)]
	return len(t.peeked) > 0
}

// recvSecure is recv over TLS.
func (c *Conn) recvSecure(first, second []byte) int {
	t, l := c.tls, c.loop
	t.dry = false // c.readable says that the socket may have more by now
	waited := len(t.out)
	n := t.read(first)
	if n == len(first) && len(second) > 0 {
		n += t.read(second)
	}
	if t.own += len(t.out) - waited; len(t.out) > 0 && !c.stuck {
		l.markDirty(c)
	}
	if errors.Is(t.err, errAgain) {
		// After any other error c stays readable, so that the error is reported after the bytes.
		t.err, c.readable = nil, false
	}
	switch {
	case t.own > ownWordsMax:
		c.fail(ErrSlowReader)
		return 0
	case n > 0:
		c.active = l.now
		return n
	case t.err == nil:
	case isSocket(t.err):
		c.fail(t.err)
	default:
		c.Close(fmt.Errorf("netpoll: %w", t.err)) // with the alert that crypto/tls has written
	}
	return 0
}

// isSocket reports whether err is the end of the connection below TLS.
func isSocket(err error) bool {
	_, errno := errors.AsType[unix.Errno](err)
	return errno || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// push encrypts the next answers if no encrypted bytes wait, and sends. What the socket does not take stays in charged
// memory. n counts bytes on the wire.
func (c *Conn) push() (n int, errno unix.Errno, err error) {
	t := c.tls
	if len(t.out) == 0 {
		t.out = c.loop.sealingRoom()
		if err := c.seal(c.sealShare()); err != nil {
			t.drop()
			return 0, 0, err
		}
	}
	n, errno = sendBytes(c.fd, t.out)
	t.out = t.out[n:]
	t.used += int64(n)
	switch {
	case len(t.out) == 0:
		t.drop()
	case t.kept == nil:
		t.keep(0)
	}
	if t.used >= c.srv.keyBytes {
		c.ending = true
	}
	return n, errno, nil
}

// sealingRoom returns the buffer for one round of push. Nothing in it is needed afterwards.
func (l *Loop) sealingRoom() []byte {
	if l.sealed == nil {
		l.sealed, l.plain = make([]byte, 0, sealTimes*sealedBytes), make([]byte, 0, sealBytes)
	}
	return l.sealed
}

// sealShare returns how much to encrypt at a time. It is more than sealBytes only if the socket takes it at once, because the
// rest would need memory.
func (c *Conn) sealShare() int {
	if c.outFront.left(sealBytes+1) <= sealBytes {
		return sealBytes
	}
	return min(max(freeToSend(c.fd)/sealedBytes, 1), sealTimes) * sealBytes
}

// seal encrypts up to room bytes of the next answers and removes them from the queue.
func (c *Conn) seal(room int) error {
	for room > 0 && c.outFront != nil {
		// Whole records are encrypted without a copy.
		if n := min(len(c.nextPart().mem), room) &^ (recordBytes - 1); n > 0 {
			if _, err := c.tls.conn.Write(c.nextPart().mem[:n]); err != nil {
				return err
			}
			c.sent(n)
			room -= n
			continue
		}
		b, err := c.gather(min(room, sealBytes))
		if err != nil {
			return err
		}
		if _, err := c.tls.conn.Write(b); err != nil {
			return err
		}
		room -= len(b)
	}
	return nil
}

// gather copies up to room bytes of the next answers together and removes them from the queue. It stops at the end of a
// record before a part with whole records, which need no copy.
func (c *Conn) gather(room int) ([]byte, error) {
	b := c.loop.plain[:0]
	for len(b) < room && c.outFront != nil {
		p := c.nextPart()
		n := room - len(b)
		if p.kind == partFile {
			n = min(n, p.n)
			if err := readFile(p.fd, b[len(b):len(b)+n], p.off); err != nil {
				return nil, err
			}
			b = b[:len(b)+n]
		} else {
			if len(p.mem) >= recordBytes {
				inRecord := len(b) % recordBytes
				if inRecord == 0 && len(b) > 0 {
					break
				}
				n = min(n, recordBytes-inRecord)
			}
			n = min(n, len(p.mem))
			b = append(b, p.mem[:n]...)
		}
		c.sent(n)
	}
	return b, nil
}

// readFile fills b from a range of a file, which must be resident: see Response.AppendFile.
func readFile(fd int, b []byte, off int64) error {
	for len(b) > 0 {
		n, err := readResident(fd, b, off)
		if err != nil || n == 0 { // some of it has left the cache after all, or the filesystem cannot tell (readv(2), BUGS)
			n, err = unix.Pread(fd, b, off)
		}
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return err
		case n == 0:
			return ErrShortFile
		}
		b, off = b[n:], off+int64(n)
	}
	return nil
}

// sendCloseAlert sends the TLS close alert. Without it the peer could not tell the end from answers that an attacker has cut off.
func (c *Conn) sendCloseAlert() {
	if c.tls.conn.CloseWrite() == nil && len(c.tls.out) > 0 {
		_, _, _ = c.push()
	}
}

// The rest of net.Conn. The loop keeps the deadlines, and closes.

func (t *secure) Close() error                     { return nil }
func (t *secure) LocalAddr() net.Addr              { return t.c.from.addr }
func (t *secure) RemoteAddr() net.Addr             { return net.TCPAddrFromAddrPort(t.c.remote) }
func (t *secure) SetDeadline(time.Time) error      { return nil }
func (t *secure) SetReadDeadline(time.Time) error  { return nil }
func (t *secure) SetWriteDeadline(time.Time) error { return nil }
