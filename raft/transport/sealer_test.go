package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// countedReads counts the reads of a connection.
type countedReads struct {
	net.Conn
	reads int
}

func (c *countedReads) Read(b []byte) (int, error) {
	c.reads++
	return c.Conn.Read(b)
}

// connPair returns both ends of a connection on which no other goroutine works.
func connPair(t *testing.T, secured bool) (from, to *Conn) {
	a, b := tcpPair(t)
	from, to = newConn(a, time.Minute), newConn(b, time.Minute)
	if secured {
		both, err := LoadTLS(newAuthority(t).issue(t, "both"))
		must.OK(t, err)
		done := make(chan error)
		go func() { done <- to.secure(t.Context(), b, tls.Server, both.server()) }()
		must.OK(t, from.secure(t.Context(), a, tls.Client, both.client("")))
		must.OK(t, <-done)
	}
	return from, to
}

func withAndWithoutTLS(t *testing.T, test func(t *testing.T, from, to *Conn)) {
	for _, secured := range []bool{false, true} {
		t.Run(fmt.Sprintf("TLS=%t", secured), func(t *testing.T) {
			from, to := connPair(t, secured)
			test(t, from, to)
		})
	}
}

func TestWritingAFrameAllocatesNothing(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, from, to *Conn) {
		if raceEnabled && from.sealer != nil {
			t.Skip("the race detector empties the buffer pool of crypto/tls")
		}
		go func() { _, _ = io.Copy(io.Discard, to.socket) }()
		head, batch := make([]byte, 40), Piece{Mem: make([]byte, 53_000)}
		pieces := []Piece{batch, batch, batch, batch, batch, batch}
		if n := testing.AllocsPerRun(100, func() {
			sent, _, err := from.TryWrite(1, head, &Bulk{Pieces: pieces[:1]})
			err = errors.Join(err, from.WriteBulk(1, head, &Bulk{Pieces: pieces, Patience: 30 * time.Second, Slow: func() {}}))
			also, _, failed := from.TryWrite(1, head, nil)
			if err = errors.Join(err, failed, from.WriteFrame(1, head)); err != nil || !sent || !also {
				t.Fatal(sent, also, err)
			}
		}); n != 0 {
			t.Fatalf("%v allocations for four frames", n)
		}
	})
}

// TestReadingAFrameAllocatesNothing allows the 24 bytes that crypto/tls allocates whenever it reads the socket.
func TestReadingAFrameAllocatesNothing(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, from, to *Conn) {
		const frames = 200
		below := &countedReads{Conn: to.socket}
		if to.sealer != nil {
			to.sealer.Conn = below
		}
		for range frames + 1 {
			must.OK(t, from.WriteBulk(1, []byte("head"), &Bulk{Pieces: []Piece{{Mem: []byte("bulk")}}}))
		}
		var buf []byte
		if n := testing.AllocsPerRun(frames, func() {
			if _, _, _, err := to.ReadBulk(100, &buf); err != nil {
				t.Fatal(err)
			}
		}); int(n) > below.reads/frames {
			t.Fatalf("%v allocations for each of %d frames, with %d reads of crypto/tls", n, frames, below.reads)
		}
	})
}

func TestFramesEndAnywhereInARecord(t *testing.T) {
	from, to := connPair(t, true)
	body := bytes.Repeat([]byte("0123456789abc"), sealBytes/4)
	for _, edge := range []int{frameHeader + 1, recordBytes, 2 * recordBytes, sealBytes, 2 * sealBytes} {
		for size := edge - frameHeader - 1; size <= edge-frameHeader+1; size++ {
			done := make(chan error)
			go func() { done <- from.WriteFrame(1, body[:size/3], nil, body[size/3:size]) }()
			_, got, err := to.ReadFrame(size)
			must.OK(t, errors.Join(err, <-done))
			if !bytes.Equal(got, body[:size]) {
				t.Fatalf("a frame of %d bytes has changed", size)
			}
		}
	}
}

func TestCloseEndsABlockedWrite(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, from, _ *Conn) {
		blocked, done := make(chan struct{}), make(chan error)
		bulk := &Bulk{Pieces: []Piece{{Mem: make([]byte, 48<<20)}}, Patience: time.Millisecond, Slow: func() { close(blocked) }}
		go func() { done <- from.WriteBulk(1, nil, bulk) }()
		<-blocked
		must.OK(t, from.Close())
		if err := <-done; err == nil {
			t.Fatal("a frame that nobody has read was written")
		}
	})
}

func TestCloseSendsTheAlertOfTLS(t *testing.T) {
	from, to := connPair(t, true)
	must.OK(t, from.Close())
	if alert, err := io.ReadAll(to.socket); err != nil || len(alert) == 0 {
		t.Fatalf("%d bytes came before the end: %v", len(alert), err)
	}
}
