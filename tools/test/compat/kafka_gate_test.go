package compat

import (
	wire "encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/must"
)

// gate is a proxy between a mirror and its source, which lets a test act at a certain request.
type gate struct {
	// before is called for each request, by the goroutine of its connection, before the request is passed on.
	before atomic.Pointer[func(key kmsg.Key)]
}

// open returns an address that leads to a broker's listener. The gate sees requests only if they are plain text.
func (g *gate) open(t *testing.T, listener string, plain bool) string {
	t.Helper()
	l, err := net.Listen("tcp", freeAddress(t))
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go g.serve(client, listener, plain)
		}
	}()
	return l.Addr().String()
}

// serve ends when either side closes its connection, which is how all errors are reported.
func (g *gate) serve(client net.Conn, listener string, plain bool) {
	defer func() { _ = client.Close() }()
	broker, err := net.Dial("tcp", listener)
	if err != nil {
		return
	}
	go func() {
		defer func() { _ = broker.Close() }()
		var head [6]byte // length and API key
		for plain {
			if _, err := io.ReadFull(client, head[:]); err != nil {
				return
			}
			if before := g.before.Load(); before != nil {
				(*before)(kmsg.Key(wire.BigEndian.Uint16(head[4:])))
			}
			_, _ = broker.Write(head[:])
			if _, err := io.CopyN(broker, client, int64(wire.BigEndian.Uint32(head[:]))-2); err != nil {
				return
			}
		}
		_, _ = io.Copy(broker, client)
	}()
	_, _ = io.Copy(client, broker)
}
