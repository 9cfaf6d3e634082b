package cluster

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

func TestSilentNodeNeitherAcceptsNorRefuses(t *testing.T) {
	c := must.Get(New(Options{Dir: t.TempDir(), Nodes: 3}))
	defer func() { must.OK(t, c.Close()) }()
	n := c.Nodes[0]
	end := must.Get(c.Silence(n))
	for _, address := range n.listens {
		_, err := net.DialTimeout("tcp", address, 100*time.Millisecond)
		if e, ok := errors.AsType[net.Error](err); !ok || !e.Timeout() {
			t.Errorf("%s: %v", address, err)
		}
	}
	must.OK(t, end())
	if _, err := net.Dial("tcp", n.Kafka); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after the silence: %v", err)
	}
}
