package testcluster

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Conn speaks the protocol byte by byte.
type Conn struct {
	T testing.TB
	net.Conn
}

// Dial connects to a broker's first listener.
func Dial(t testing.TB, b *Broker) *Conn {
	t.Helper()
	c, err := net.DialTimeout("tcp", b.Addr().String(), eventually.Patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &Conn{t, c}
}

// Framed is a request with its size in front.
func Framed(req kmsg.Request, corr int32) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("hostile")).AppendRequest(nil, req, corr)
}

// RawRequest is a request with any content behind its header, which has no client id.
func RawRequest(key, version int16, content ...byte) []byte {
	f := binary.BigEndian.AppendUint16(make([]byte, 4), uint16(key))
	f = binary.BigEndian.AppendUint16(f, uint16(version))
	f = append(f, 0, 0, 0, 1, 0xff, 0xff)
	f = append(f, content...)
	binary.BigEndian.PutUint32(f, uint32(len(f)-4))
	return f
}

// Receive reads one answer: its correlation id and what follows.
func (c *Conn) Receive(wait time.Duration) (corr int32, body []byte, err error) {
	_ = c.SetReadDeadline(time.Now().Add(wait))
	var head [8]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return 0, nil, err
	}
	body = make([]byte, binary.BigEndian.Uint32(head[:])-4)
	_, err = io.ReadFull(c, body)
	return int32(binary.BigEndian.Uint32(head[4:])), body, err
}

// Fetch sends req and reads its answer.
func (c *Conn) Fetch(req *kmsg.FetchRequest, wait time.Duration) *kmsg.FetchResponse {
	c.T.Helper()
	_, _ = c.Write(Framed(req, 1))
	_, body, err := c.Receive(wait)
	if err != nil {
		c.T.Fatal(err)
	}
	if req.IsFlexible() {
		body = body[1:]
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = req.Version
	if err := resp.ReadFrom(body); err != nil {
		c.T.Fatalf("version %d: %v: % x", req.Version, err, body)
	}
	return resp
}

// send sends a request and reads its answer.
func (c *Conn) send(req kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(Framed(req, 1)); err != nil {
		return nil, err
	}
	_, body, err := c.Receive(eventually.Patience)
	if err != nil {
		return nil, err
	}
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		body = body[1:]
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(body)
}

// MustSend is Send that ends the test on an error.
func (c *Conn) MustSend(req kmsg.Request) kmsg.Response {
	c.T.Helper()
	resp, err := c.send(req)
	if err != nil {
		c.T.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp
}

// WantClosed fails the test unless the broker closes the connection without sending more.
func (c *Conn) WantClosed() {
	c.T.Helper()
	_ = c.SetReadDeadline(time.Now().Add(eventually.Patience))
	if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
		c.T.Errorf("the connection is not closed: % x, %v", rest, err)
	}
}

// Produce sends req and reads its answer.
func (c *Conn) Produce(req *kmsg.ProduceRequest) *kmsg.ProduceResponse {
	c.T.Helper()
	_, _ = c.Write(Framed(req, 1))
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = req.Version
	_, body, err := c.Receive(eventually.Patience)
	if err == nil {
		err = resp.ReadFrom(body[1:])
	}
	if err != nil {
		c.T.Fatal(err)
	}
	return resp
}
