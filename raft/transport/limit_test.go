package transport

import (
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// TestOnlyAcceptedConnectionsCountForTheLimit: a leader with many lanes must still accept raft's connections.
func TestOnlyAcceptedConnectionsCountForTheLimit(t *testing.T) {
	a, b := open(t, identity(1), func(o *Options) { o.MaxConns = 1 }), open(t, identity(2), nil)
	for _, port := range []*Transport{a, b} {
		port.Register(KindFirstFree, func(c *Conn) { <-c.Done() })
	}
	for range 3 {
		_, err := a.Dial(within(t, time.Minute), to(b, 2), KindFirstFree)
		must.OK(t, err)
	}
	_, err := b.Dial(within(t, time.Minute), to(a, 1), KindFirstFree)
	must.OK(t, err)
	if _, err := b.Dial(within(t, time.Minute), to(a, 1), KindFirstFree); err == nil {
		t.Error("a connection beyond the limit was accepted")
	}
}
