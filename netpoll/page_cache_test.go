package netpoll

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// folioServer answers a frame {count, size} with count ranges of size times 16 KiB, each from a folio of its own.
type folioServer struct {
	*Server
	t       *testing.T
	addr    string
	file    *os.File
	data    []byte // at the start of each folio
	reasons closeReasons
}

const testFolios = 8

func serveFolios(t *testing.T, o Options) *folioServer {
	s := &folioServer{t: t, file: must.Get(os.Create(filepath.Join(t.TempDir(), "file"))), data: make([]byte, 1<<20)}
	t.Cleanup(func() { _ = s.file.Close() })
	must.Get(rand.NewChaCha8([32]byte{}).Read(s.data))
	s.write(s.data)
	o.FileMemory = testFolios * folioBytes
	s.Server, s.addr = serve(t, o, &hooks{close: s.reasons.add, frame: func(c *Conn, f Frame) {
		r := c.Loop().NewResponse()
		for i := range int64(f.Data[0]) {
			r.AppendFile(int(s.file.Fd()), i*folioBytes, int(f.Data[1])<<14, nil)
		}
		f.Release()
		c.Reply(c.Begin(), r)
	}})
	return s
}

func (s *folioServer) write(b []byte) {
	for i := range int64(testFolios) {
		must.Get(s.file.WriteAt(b, i*folioBytes))
	}
}

func (s *folioServer) ask(count, size byte) *client {
	c := dial(s.t, s.addr)
	c.send(framed([]byte{count, size}))
	return c
}

func (s *folioServer) awaitHeld(folios int64) {
	s.t.Helper()
	eventually.True(s.t, "the folios are counted", func() bool { return s.fileMemory.Load() == folios*folioBytes })
}

// A socket that refers to a page delivers what is written there later, and one with a copy does not.
func TestStalledPeersHoldNoMoreThanTheFileMemory(t *testing.T) {
	const peers, size = 10, 16 << 10
	s := serveFolios(t, Options{})
	var stalled []*client
	for range peers {
		stalled = append(stalled, s.ask(2, 1))
	}
	eventually.True(t, "the sockets have the answers", func() bool { return s.Stats().BytesOut == peers*(sizeBytes+2*size) })
	s.write(make([]byte, size))
	copies := 0
	for _, c := range stalled {
		copies += bytes.Count(c.receive(), s.data[:size])
	}
	if held := 2*peers - copies; held > testFolios/2 {
		t.Errorf("the sockets have held %d folios", held)
	}
	s.awaitHeld(testFolios / 2)
	for _, c := range stalled {
		c.send(framed([]byte{0, 0}))
	}
	s.awaitHeld(0)
}

func TestShortRangesLeaveFileMemoryForLongOnes(t *testing.T) {
	s := serveFolios(t, Options{})
	s.ask(testFolios, 1).receive()
	s.awaitHeld(testFolios / 2)
	c := s.ask(testFolios, 64)
	if !bytes.Equal(c.receive(), bytes.Repeat(s.data, testFolios)) {
		t.Error("an answer of sent and copied ranges differs from the file")
	}
	s.awaitHeld(testFolios)
	must.OK(t, c.conn.Close())
	s.awaitHeld(testFolios / 2)
}

func TestARemotePeerHoldsOnlyWhatItHasNotConfirmed(t *testing.T) {
	s := serveFolios(t, Options{peersAreFar: true})
	s.ask(testFolios, 1).receive()
	s.awaitHeld(0)
}

func TestAStalledPeerLosesScarceFolios(t *testing.T) {
	s := serveFolios(t, Options{WriteTimeout: 50 * time.Millisecond})
	c := dial(t, s.addr)
	must.OK(t, c.conn.(*net.TCPConn).SetReadBuffer(64<<10))
	c.send(framed([]byte{4, 8}))
	if err := s.reasons.wait(t, 1)[0]; !errors.Is(err, ErrWriteTimeout) {
		t.Errorf("closed for %v", err)
	}
	s.awaitHeld(0)
	eventually.True(t, "the socket is closed", func() bool { return s.Stats().Conns == 0 })
	if n, err := io.Copy(io.Discard, c.in); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the closed socket has kept its queue: %d bytes, %v", n, err)
	}
}
