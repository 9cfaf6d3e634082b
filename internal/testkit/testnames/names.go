package testnames

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"millrace/internal/dial"
)

// SurvivesSilence checks that connect works while the name server answers, and again when that has gone silent. connect must
// open a new connection to the host localhost, whose address is 127.0.0.1. The test must not be parallel.
func SurvivesSilence(t *testing.T, connect func() error) {
	t.Helper()
	var silent atomic.Bool
	var asked atomic.Int32
	before := dial.System
	defer func() { dial.System = before }()
	dial.System = &dial.Names{Lookup: func(_ context.Context, host string) ([]netip.Addr, error) {
		if asked.Add(1); silent.Load() {
			return nil, &net.DNSError{Err: "i/o timeout", Name: host, IsTimeout: true}
		}
		return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
	}}
	for _, state := range []bool{false, true} {
		silent.Store(state)
		asked.Store(0)
		if err := connect(); err != nil || asked.Load() == 0 {
			t.Errorf("the name server is silent: %t; %d look-ups; %v", state, asked.Load(), err)
		}
	}
}

// OfLocalhost returns an address with the host localhost instead of its own.
func OfLocalhost(address string) string {
	_, port, _ := net.SplitHostPort(address) // the dial reports a wrong address
	return net.JoinHostPort("localhost", port)
}
