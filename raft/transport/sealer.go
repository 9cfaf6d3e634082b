package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
)

const (
	recordBytes = 16 << 10  // the most plaintext in a TLS record
	sealBytes   = 256 << 10 // plaintext that is encrypted for one write to the socket
	// sealedMax bounds the records that wait for the socket. Only messages of crypto/tls itself can reach it.
	sealedMax = 2 * sealBytes
	// keyBytesMax is how much one key of AES-GCM may encrypt (RFC 8446, 5.5). Go never renews its keys.
	keyBytesMax = 1 << 38
)

var errSealedFull = errors.New("transport: the peer has asked for too many TLS messages")

// sealer is the net.Conn below the TLS of a Conn. After the handshake it collects the records that crypto/tls writes. So many records
// share a system call, and a write may pause or be partial, after which a tls.Conn could not continue.
//
//	parts of a frame -> plain, unless they fill a record -> tls.Conn -> Write -> out -> socket
//
// Alerts and key updates, which crypto/tls writes by itself, leave in order with the next frame or with Close.
type sealer struct {
	net.Conn
	c   *Conn
	tls *tls.Conn     // nil during the handshake
	in  *bufio.Reader // nil until the connection carries large frames; the reader only

	// The write lock of c guards these fields.
	plain  []byte // less than a record that is not encrypted yet
	unsent int    // plaintext added since the last take
	total  int64  // plaintext added since the handshake

	mu  sync.Mutex // guards out; a leaf lock
	out []byte
}

// secure runs one side of a TLS handshake over raw, which reads and writes the socket.
func (c *Conn) secure(ctx context.Context, raw net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) error {
	s := &sealer{Conn: raw, c: c}
	secured := side(s, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return explainTLS(err)
	}
	s.tls, c.net, c.sealer = secured, secured, s
	c.in = bufio.NewReaderSize(secured, frameHeader) // crypto/tls has a buffer, and a second one would only copy
	return nil
}

// Read implements net.Conn for crypto/tls, which asks for about one record at a time. Once the socket has had more than that, many
// records share a system call.
func (s *sealer) Read(b []byte) (n int, err error) {
	if s.in != nil {
		n, err = s.in.Read(b)
	} else if n, err = s.Conn.Read(b); n == len(b) && n >= recordBytes && s.tls != nil {
		s.in = bufio.NewReaderSize(s.Conn, sealBytes)
	}
	s.c.hear(n)
	return n, err
}

// Write implements net.Conn for crypto/tls. It blocks only during the handshake.
func (s *sealer) Write(b []byte) (int, error) {
	if s.tls == nil {
		return s.Conn.Write(b)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.out) > sealedMax {
		return 0, errSealedFull
	}
	s.out = append(s.out, b...)
	return len(b), nil
}

// Close implements net.Conn for crypto/tls. It sends the closing alert if no frame is in the way and the socket has room.
func (s *sealer) Close() error {
	if w := &s.c.write; w.TryLock() {
		if w.try.raw != nil && len(w.try.rest) == 0 {
			_ = w.try.write(s.take())
		}
		w.Unlock()
	}
	return s.Conn.Close()
}

// add adds bytes of a frame. It encrypts whole records, and keeps the remainder for the next add or for seal.
func (s *sealer) add(b []byte) error {
	if s.total += int64(len(b)); s.total > keyBytesMax {
		return ErrKeyUsedUp
	}
	s.unsent += len(b)
	if len(s.plain) > 0 {
		n := min(len(b), recordBytes-len(s.plain))
		if s.plain, b = append(s.plain, b[:n]...), b[n:]; len(s.plain) < recordBytes {
			return nil
		}
		if err := s.seal(); err != nil {
			return err
		}
	}
	whole := len(b) - len(b)%recordBytes
	s.plain = append(s.plain, b[whole:]...)
	_, err := s.tls.Write(b[:whole])
	return err
}

// seal encrypts the remainder that add has kept.
func (s *sealer) seal() error {
	_, err := s.tls.Write(s.plain)
	s.plain = s.plain[:0]
	return err
}

// take removes the records that wait. The caller must send them before any others.
func (s *sealer) take() (records []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	records, s.out, s.unsent = s.out, nil, 0
	return records
}

// reuse keeps the buffer that take returned for the next records.
func (s *sealer) reuse(records []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out = append(records[:0], s.out...)
}

// try encrypts a small frame and writes it without blocking. The write lock must be held.
func (s *sealer) try(parts [][]byte) error {
	for _, p := range parts {
		if err := s.add(p); err != nil {
			return err
		}
	}
	if err := s.seal(); err != nil {
		return err
	}
	records := s.take()
	defer s.reuse(records)
	return s.c.write.try.write(records)
}

// writeFrame encrypts and writes a frame, sealBytes at a time. It consumes pieces. Unless slow is nil, the socket's deadline is
// the patience of a Bulk. The write lock must be held.
func (s *sealer) writeFrame(pieces []Piece, slow func()) error {
	for len(pieces) > 0 {
		var err error
		if pieces, err = s.sealNext(pieces); err != nil {
			return err
		}
		records := s.take()
		n := 0
		if slow != nil {
			if n, err = s.Conn.Write(records); errors.Is(err, os.ErrDeadlineExceeded) {
				copyMemory(pieces)
				slow()
				slow, err = nil, nil
			}
		}
		if err == nil && n < len(records) {
			err = s.c.writeAll(records[n:])
		}
		if err != nil {
			return err
		}
		s.reuse(records)
	}
	return nil
}

// sealNext encrypts the first sealBytes of pieces, and returns the rest.
func (s *sealer) sealNext(pieces []Piece) ([]Piece, error) {
	for len(pieces) > 0 && s.unsent < sealBytes {
		p := &pieces[0]
		b, err := p.cut(sealBytes-s.unsent, &s.c.write.file)
		if err == nil {
			err = s.add(b)
		}
		if err != nil {
			return nil, err
		}
		if p.size() == 0 {
			pieces = pieces[1:]
		}
	}
	return pieces, s.seal()
}
