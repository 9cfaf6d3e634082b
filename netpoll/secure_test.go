package netpoll

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"

	"golang.org/x/sys/unix"
)

// cut lets a client's bytes up to a place arrive, and be read by the server, before the rest.
type cut struct {
	net.Conn
	at, sent int
	arrived  func()
}

func (c *cut) Write(b []byte) (int, error) {
	first := c.at - c.sent
	c.sent += len(b)
	if first <= 0 || first >= len(b) {
		return c.Conn.Write(b)
	}
	if n, err := c.Conn.Write(b[:first]); err != nil {
		return n, err
	}
	c.arrived()
	n, err := c.Conn.Write(b[first:])
	return first + n, err
}

// emptied waits until a server has read all that a client has sent.
func emptied(t testing.TB, l *Loop, client net.Addr) {
	port := client.(*net.TCPAddr).Port
	eventually.True(t, "the server has read", func() (empty bool) {
		do(l, func() {
			for _, c := range l.conns {
				if int(c.remote.Port()) == port && c.fd >= 0 {
					n, err := unix.IoctlGetInt(c.fd, unix.TIOCINQ)
					empty = err == nil && n == 0
				}
			}
		})
		return empty
	})
}

func TestRecordsCutAtEveryByte(t *testing.T) {
	s, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{frame: echo})
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		config := trusting(func(c *tls.Config) {
			c.MinVersion, c.MaxVersion, c.CurvePreferences = version, version, []tls.CurveID{tls.X25519}
		})
		total := 1
		for at := 0; at < total; at++ {
			var w *cut
			c := dialTLS(t, addr, config, func(conn net.Conn) net.Conn {
				w = &cut{Conn: conn, at: at, arrived: func() { emptied(t, s.loops[0], conn.LocalAddr()) }}
				return w
			})
			c.send(framed([]byte("hello")))
			if b := c.receive(); string(b) != "hello" {
				t.Fatalf("cut at byte %d: answer %q", at, b)
			}
			total = w.sent
			_ = w.Conn.Close()
		}
		if total < 200 {
			t.Errorf("only %d places were tried", total)
		}
	}
}

func TestKeyUpdates(t *testing.T) {
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{frame: echo})
	f := forge(t, addr, tls.VersionTLS13)
	for i := range 50 {
		text := fmt.Sprint("request ", i)
		request := framed([]byte(text))
		// Between two halves of a frame, and in one write with both.
		f.send(bytes.Join([][]byte{f.record(23, request[:6]), f.update(i%2 == 0), f.record(23, request[6:])}, nil))
		if b := f.c.receive(); string(b) != text {
			t.Fatalf("answer %q to %q", b, text)
		}
	}
}

// Answers to key updates take memory if the peer does not read them.
func TestKeyUpdatesOfAPeerThatNeverReads(t *testing.T) {
	var reasons closeReasons
	// The server's buffer is made small, so that it fills soon. The peer's is left alone: if it shrank below the window that it
	// has advertised, its kernel would drop segments with the acknowledgements in them, and both directions would stall.
	small := func(c *Conn) {
		if err := unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_SNDBUF, 4096); err != nil {
			t.Error(err)
		}
	}
	s, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{open: small, close: reasons.add})
	f := forge(t, addr, tls.VersionTLS13)
	never := framed(make([]byte, 50<<20)) // a frame that does not end: its bytes count as progress of the connection
	for at := 0; ; at++ {
		var b []byte
		for range 200 {
			b = append(append(b, f.update(true)...), f.record(23, never[at:at+1])...)
			at++
		}
		if _, err := f.raw.Write(b); err != nil {
			break
		}
	}
	if err := reasons.wait(t, 1)[0]; !errors.Is(err, ErrSlowReader) {
		t.Errorf("closed because of %v", err)
	}
	eventually.True(t, "memory given back", func() bool { return s.memory.used.Load() <= landingBytes })
}

func TestRenegotiationEndsTheConnection(t *testing.T) {
	var reasons closeReasons
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{frame: echo, close: reasons.add})
	f := forge(t, addr, tls.VersionTLS12)
	f.send(f.record(23, framed([]byte("hello"))))
	if b := f.c.receive(); string(b) != "hello" {
		t.Fatalf("answer %q", b)
	}
	f.send(f.record(22, f.hello))
	if _, err := f.c.tryReceive(10 * time.Second); err == nil || !strings.Contains(err.Error(), "unexpected message") {
		t.Errorf("the client got %v, not the alert", err)
	}
	if err := reasons.wait(t, 1)[0]; errors.Is(err, io.EOF) {
		t.Errorf("closed because of %v", err)
	}
}

func TestForgedRecordEndsTheConnection(t *testing.T) {
	var reasons closeReasons
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{frame: echo, close: reasons.add})
	f := forge(t, addr, tls.VersionTLS13)
	r := f.record(23, framed([]byte("hello")))
	r[len(r)-1] ^= 1
	f.send(r)
	if _, err := f.c.tryReceive(10 * time.Second); err == nil || !strings.Contains(err.Error(), "bad record MAC") {
		t.Errorf("the client got %v, not the alert", err)
	}
	if err := reasons.wait(t, 1)[0]; errors.Is(err, io.EOF) {
		t.Errorf("closed because of %v", err)
	}
}

// A peer that has closed its side after its last request is read to the end.
func TestHalfClosedPeerOverTLS(t *testing.T) {
	var reasons closeReasons
	var frames atomic.Int32
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{close: reasons.add, frame: func(_ *Conn, f Frame) {
		frames.Add(1)
		f.Release()
	}})
	c := dialTLS(t, addr, trusting(nil), nil)
	c.send(bytes.Repeat(framed(make([]byte, 1000)), 100))
	if err := c.conn.(*tls.Conn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if err := reasons.wait(t, 1)[0]; !errors.Is(err, io.EOF) {
		t.Errorf("closed because of %v", err)
	}
	if n := frames.Load(); n != 100 {
		t.Errorf("%d frames of 100 were delivered", n)
	}
}

func TestPeerThatNeverReadsOverTLS(t *testing.T) {
	var reasons closeReasons
	lib := newLibrary(t, 8<<20)
	own := new(owners)
	s, addr := serveOn(t, Options{WriteTimeout: 50 * time.Millisecond, PinTimeout: time.Millisecond}, ListenOptions{TLS: testTLS}, &hooks{close: reasons.add, frame: func(c *Conn, f Frame) {
		f.Release()
		r := c.Loop().NewResponse()
		r.AppendMem(lib.data, own.new())
		r.AppendFile(int(lib.file.Fd()), 0, len(lib.data), own.new())
		c.Reply(c.Begin(), r)
	}})
	c := dialTLS(t, addr, trusting(nil), nil)
	c.send(framed([]byte("give")))
	if err := reasons.wait(t, 1)[0]; !errors.Is(err, ErrWriteTimeout) {
		t.Errorf("closed because of %v", err)
	}
	own.check(t)
	eventually.True(t, "memory given back", func() bool { return s.memory.used.Load() <= landingBytes })
}

// A large answer is encrypted in larger pieces only as far as the socket takes them: the rest would need memory.
func TestPeerThatStopsReadingHoldsOnePiece(t *testing.T) {
	lib := newLibrary(t, 16<<20)
	conns := make(chan *Conn, 1)
	s, addr := serveOn(t, Options{Loops: 1}, ListenOptions{TLS: testTLS}, &hooks{frame: func(c *Conn, f Frame) {
		r := c.Loop().NewResponse()
		r.AppendFile(int(lib.file.Fd()), 0, len(lib.data), nil)
		c.Reply(c.Begin(), r)
		f.Release()
		conns <- c
	}})
	client := dialTLS(t, addr, trusting(nil), nil)
	client.send(framed([]byte("all of it")))
	c := <-conns
	waiting := 0
	eventually.True(t, "the socket is full", func() (full bool) {
		do(s.loops[0], func() { full, waiting = c.stuck, len(c.tls.out) })
		return full
	})
	if waiting > sealedBytes {
		t.Errorf("%d encrypted bytes wait, more than %d", waiting, sealedBytes)
	}
	if b := client.receive(); !bytes.Equal(b, lib.data) {
		t.Errorf("an answer of %d bytes differs", len(b))
	}
}

func TestFileShorterThanItsRangeOverTLS(t *testing.T) {
	var reasons closeReasons
	lib := newLibrary(t, 1000)
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{close: reasons.add, frame: func(c *Conn, f Frame) {
		f.Release()
		r := c.Loop().NewResponse()
		r.AppendFile(int(lib.file.Fd()), 500, 501, nil)
		c.Reply(c.Begin(), r)
	}})
	c := dialTLS(t, addr, trusting(nil), nil)
	c.send(framed([]byte("give")))
	if err := reasons.wait(t, 1)[0]; !errors.Is(err, ErrShortFile) {
		t.Errorf("closed because of %v", err)
	}
}

// Frames that crypto/tls has decrypted come without an event: when reading goes on, and right after the handshake.
func TestPlaintextLeftInsideIsDelivered(t *testing.T) {
	slots := make(chan func(), 100)
	_, addr := serveOn(t, Options{MaxInflight: 1}, ListenOptions{TLS: testTLS}, &hooks{frame: func(c *Conn, f Frame) {
		slots <- func() { do(c.Loop(), func() { echo(c, f) }) }
	}})
	c := dialTLS(t, addr, trusting(nil), nil)
	var all []byte
	for i := range 100 {
		all = append(all, framed(bytes.Repeat([]byte{byte(i)}, 100))...)
	}
	c.send(all) // one record
	for i := range 100 {
		(<-slots)()
		if b := c.receive(); len(b) != 100 || b[0] != byte(i) {
			t.Fatalf("answer %d is %d", i, b[0])
		}
	}
	// A client that sends its first request in one piece with the end of its handshake.
	raw := dial(t, addr)
	held := &holding{Conn: raw.conn}
	secured := tls.Client(held, trusting(func(c *tls.Config) { c.MinVersion = tls.VersionTLS13 }))
	if err := secured.Handshake(); err != nil {
		t.Fatal(err)
	}
	if _, err := secured.Write(framed([]byte("early"))); err != nil {
		t.Fatal(err)
	}
	held.release(t)
	(<-slots)()
	raw.in.Reset(secured)
	if b := raw.receive(); string(b) != "early" {
		t.Errorf("answer %q", b)
	}
}

// holding keeps all but the first write of a client until release.
type holding struct {
	net.Conn
	begun bool
	held  []byte
}

func (h *holding) Write(b []byte) (int, error) {
	if !h.begun {
		h.begun = true
		return h.Conn.Write(b)
	}
	h.held = append(h.held, b...)
	return len(b), nil
}

func (h *holding) release(t testing.TB) {
	if _, err := h.Conn.Write(h.held); err != nil {
		t.Fatal(err)
	}
}

// Every delivered request is answered before a connection ends because of its key.
func TestConnectionEndsBeforeItsKeyIsWornOut(t *testing.T) {
	var reasons closeReasons
	var delivered atomic.Int32
	s, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS}, &hooks{close: reasons.add, frame: func(c *Conn, f Frame) {
		delivered.Add(1)
		slot := c.Begin()
		c.Loop().Post(taskFunc(func() {
			r := c.Loop().NewResponse()
			r.Append(f.Data)
			f.Release()
			c.Reply(slot, r)
		}))
	}})
	do(s.loops[0], func() { s.keyBytes = 1 << 20 })
	c := dialTLS(t, addr, trusting(nil), nil)
	go func() {
		request := framed(make([]byte, 1000))
		for {
			if _, err := c.conn.Write(request); err != nil {
				return
			}
		}
	}()
	answered := int32(0)
	for {
		if _, err := c.tryReceive(10 * time.Second); err != nil {
			if !errors.Is(err, io.EOF) {
				t.Errorf("the client got %v, not the end", err)
			}
			break
		}
		answered++
	}
	if err := reasons.wait(t, 1)[0]; !errors.Is(err, ErrKeyUsed) || answered < 1000 || answered != delivered.Load() {
		t.Errorf("%d requests, %d answers, closed because of %v", delivered.Load(), answered, err)
	}
}

func TestClientsCertificateIsKnownFromTheStart(t *testing.T) {
	alice := certify("alice")
	pool := x509.NewCertPool()
	pool.AddCert(alice.Leaf)
	names := make(chan string, 1)
	var refused atomic.Pointer[error]
	s, addr := serveOn(t, Options{}, ListenOptions{
		TLS: func() *tls.Config {
			c := testTLS()
			c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, pool
			return c
		},
		Refused: func(_ netip.AddrPort, err error) { refused.Store(&err) },
	}, &hooks{frame: echo, open: func(c *Conn) {
		if !c.Secure() {
			t.Error("not secure")
		}
		names <- c.PeerCertificates()[0].Subject.CommonName
	}})
	c := dialTLS(t, addr, trusting(func(c *tls.Config) { c.Certificates = []tls.Certificate{alice} }), nil)
	if name := <-names; name != "alice" {
		t.Errorf("the client is %q", name)
	}
	c.send(framed([]byte("hello")))
	c.receive()
	// The handshake of TLS 1.3 ends for a client before the server has looked at its certificate.
	foreign := certify("mallory")
	mallory := dialTLS(t, addr, trusting(func(c *tls.Config) {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &foreign, nil }
	}), nil)
	mallory.send(framed([]byte("hello")))
	if _, err := mallory.tryReceive(10 * time.Second); err == nil || !strings.Contains(err.Error(), "tls: ") {
		t.Errorf("a foreign certificate got %v", err)
	}
	eventually.True(t, "handshakes counted", func() bool { st := s.Stats(); return st.Handshakes == 1 && st.BadHandshakes == 1 })
	if err := refused.Load(); err == nil || !strings.Contains((*err).Error(), "unknown authority") {
		t.Errorf("refused because of %v", *err)
	}
}

// The configuration is asked for at each handshake: a new certificate needs no restart and ends no connection.
func TestCertificateChangesUnderLoad(t *testing.T) {
	var config atomic.Pointer[tls.Config]
	config.Store(testTLS())
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: config.Load}, &hooks{frame: echo})
	old := dialTLS(t, addr, trusting(nil), nil)
	for i := range 20 {
		name := fmt.Sprint("certificate ", i)
		config.Store(&tls.Config{Certificates: []tls.Certificate{certify(name)}})
		c := dialTLS(t, addr, trusting(nil), nil)
		if got := c.conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName; got != name {
			t.Errorf("the server shows %q, not %q", got, name)
		}
		for _, c := range []*client{old, c} {
			c.send(framed([]byte(name)))
			if b := c.receive(); string(b) != name {
				t.Errorf("answer %q", b)
			}
		}
	}
}

func TestPlainAndTLSClientsAtTheWrongPort(t *testing.T) {
	refused := make(chan error, 1)
	handler := &hooks{
		open:  func(*Conn) { t.Error("opened") },
		close: func(*Conn, error) { t.Error("closed, and never opened") },
	}
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS, Refused: func(_ netip.AddrPort, err error) { refused <- err }}, handler)
	c := dial(t, addr)
	c.send(framed([]byte("a request in plain text")))
	if _, ok := errors.AsType[tls.RecordHeaderError](<-refused); !ok {
		t.Error("the server does not see that it was no TLS")
	}
	if !c.closedWithin(10 * time.Second) {
		t.Error("the client is kept")
	}
	var reasons closeReasons
	_, addr = serve(t, Options{}, &hooks{close: reasons.add})
	if _, err := tls.Dial("tcp", addr, trusting(nil)); err == nil {
		t.Error("TLS on a plain port")
	}
	if size, ok := errors.AsType[*FrameSizeError](reasons.wait(t, 1)[0]); !ok || !size.IsTLS() {
		t.Errorf("closed because of %v", reasons.all[0])
	}
	if (&FrameSizeError{Size: 1 << 30}).IsTLS() {
		t.Error("any large size is taken for TLS")
	}
}

func TestShutdownDuringHandshakes(t *testing.T) {
	s, addr := serveOn(t, Options{Loops: 2}, ListenOptions{TLS: testTLS}, &hooks{open: func(*Conn) { t.Error("opened") }})
	for i := range 20 {
		c := dial(t, addr)
		if i%2 == 0 {
			c.send([]byte{0x16, 3, 1, 1, 0, 1})
			emptied(t, s.loops[0], c.conn.LocalAddr())
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

func TestHandshakeOfManyBytesIsRefused(t *testing.T) {
	refused := make(chan error, 1)
	_, addr := serveOn(t, Options{}, ListenOptions{TLS: testTLS, Refused: func(_ netip.AddrPort, err error) { refused <- err }}, &hooks{})
	c := dial(t, addr)
	// One hello in many records, which crypto/tls would put together.
	hello := make([]byte, 1<<17)
	copy(hello, []byte{1, 0, 0xff, 0xff})
	var all []byte
	for len(hello) > 0 {
		n := min(len(hello), 1000)
		all = append(all, 0x16, 3, 1, byte(n>>8), byte(n))
		all = append(all, hello[:n]...)
		hello = hello[n:]
	}
	_, _ = c.conn.Write(all)
	if err := <-refused; !errors.Is(err, errLongHandshake) {
		t.Errorf("refused because of %v", err)
	}
}

// stopped are clients that stop somewhere in their handshake.
func stopped(t *testing.T, addr string, n int) {
	t.Helper()
	record := binary.BigEndian.AppendUint16([]byte{0x16, 3, 1}, 500)
	for _, fd := range crowd(t, addr, n) {
		_, _ = unix.Write(fd, append(record, make([]byte, 100)...))
	}
}

// However many clients stop before their login, an honest one gets in, and only so many are kept.
func TestStrangersMakeRoomForEachOther(t *testing.T) {
	const most = 20
	s := newServer(t, Options{Loops: 2, MaxStrangers: most}, &hooks{frame: echo})
	s.strangers.silence = 1
	addr, err := s.Listen("127.0.0.1:0", ListenOptions{TLS: testTLS})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	stopped(t, addr.String(), 200)
	c := dialTLS(t, addr.String(), trusting(nil), nil)
	c.send(framed([]byte("hello")))
	if b := c.receive(); string(b) != "hello" {
		t.Errorf("answer %q", b)
	}
	eventually.True(t, "only a few strangers are left", func() bool { return s.Stats().Conns <= most+1 })
	if st := s.Stats(); st.ClosedLogin < 200-most {
		t.Errorf("%d were closed to make room", st.ClosedLogin)
	}
	c.send(framed([]byte("still here")))
	if b := c.receive(); string(b) != "still here" {
		t.Errorf("answer %q", b)
	}
}

func TestTheAddressWithMostStrangersGivesWay(t *testing.T) {
	s := newStrangers(5)
	srv := &Server{strangers: s}
	add := func(ip string, heard int64) *Conn {
		c := &Conn{srv: srv, remote: netip.AddrPortFrom(netip.MustParseAddr(ip), 1), loop: &Loop{}}
		c.lastActivity.Store(heard)
		s.enter(c)
		return c
	}
	honest, crowd1, crowd2, busy := add("10.0.0.1", 0), add("10.0.0.2", 0), add("10.0.0.2", 10_400), add("10.0.0.2", 10_400)
	working := add("10.0.0.2", notSilent) // the server has to do the next step
	defer func() {
		if working.Closed() {
			t.Error("one that waits for the server gave way")
		}
	}()
	if !s.full() || !s.makeRoom(10_500) || !crowd1.Closed() || honest.Closed() || crowd2.Closed() || busy.Closed() {
		t.Errorf("closed: %t %t %t %t", honest.Closed(), crowd1.Closed(), crowd2.Closed(), busy.Closed())
	}
	if s.full() {
		t.Error("the place is not free")
	}
	s.leave(honest)
	if s.makeRoom(10_500) {
		t.Error("one that is busy gave way")
	}
	// An address with all places waits for answers longer than for first messages.
	answering, first := add("10.0.0.2", 10_100), add("10.0.0.2", 10_300)
	answering.greeted.Store(true)
	if !s.makeRoom(10_400) || answering.Closed() || !first.Closed() {
		t.Errorf("closed: %t %t", answering.Closed(), first.Closed())
	}
}

func TestLoginsHaveLimits(t *testing.T) {
	var reasons closeReasons
	trust := func(c *Conn, f Frame) {
		if string(f.Data) == "password" {
			c.Trust()
		}
		echo(c, f)
	}
	_, addr := serveOn(t, Options{LoginTimeout: 50 * time.Millisecond}, ListenOptions{Login: true}, &hooks{frame: trust, close: reasons.add})
	in, out := dial(t, addr), dial(t, addr)
	for _, c := range []*client{in, out} {
		c.send(framed([]byte("hello")))
		c.receive()
	}
	in.send(framed([]byte("password")))
	in.receive()
	if !out.closedWithin(10 * time.Second) {
		t.Error("a client without a login stays")
	}
	if err := reasons.wait(t, 1)[0]; !errors.Is(err, ErrLoginTimeout) {
		t.Errorf("closed because of %v", err)
	}
	large := framed(make([]byte, strangerFrameBytes+1))
	in.send(large)
	if b := in.receive(); len(b) != len(large)-sizeBytes {
		t.Errorf("answer of %d bytes", len(b))
	}
	other := dial(t, addr)
	other.send(large)
	if size, ok := errors.AsType[*FrameSizeError](reasons.wait(t, 2)[1]); !ok || size.Max != strangerFrameBytes {
		t.Errorf("closed because of %v", reasons.all[1])
	}
}
