package dial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const (
	oldHome = "192.0.2.1"
	newHome = "192.0.2.2"
	slow    = 5 * time.Second
)

// world is a name server and a network on the clock of a bubble. An address without an entry drops packets.
type world struct {
	t      *testing.T
	dialer Dialer

	mu      sync.Mutex
	delay   time.Duration
	answer  []string
	failure error
	lookups int
	hosts   map[string]error // nil: it accepts
}

type fakeConn struct {
	net.Conn
	host   string
	closed atomic.Bool
}

func (c *fakeConn) Close() error {
	c.closed.Store(true)
	return nil
}

func inWorld(t *testing.T, name string, f func(w *world)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, answer: []string{oldHome}, hosts: map[string]error{oldHome: nil, newHome: nil}}
			w.dialer = Dialer{Names: &Names{Lookup: w.lookup}, socket: w.socket}
			f(w)
			time.Sleep(lookupTimeout) // look-ups end
		})
	})
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) lookup(context.Context, string) (addrs []netip.Addr, err error) {
	var delay time.Duration
	w.set(func() { w.lookups, delay = w.lookups+1, w.delay })
	time.Sleep(delay)
	w.set(func() {
		if err = w.failure; err == nil {
			for _, a := range w.answer {
				addrs = append(addrs, netip.MustParseAddr(a))
			}
		}
	})
	return addrs, err
}

func (w *world) socket(ctx context.Context, _, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	var err error
	var responds bool
	if w.set(func() { err, responds = w.hosts[host] }); !responds {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	return &fakeConn{host: host}, nil
}

func (w *world) dial(limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	return w.dialer.DialContext(ctx, "tcp", "node:1")
}

// reaches checks where a dial arrives, and after what time.
func (w *world) reaches(host string, after time.Duration) *fakeConn {
	w.t.Helper()
	began := time.Now()
	conn, err := w.dial(time.Minute)
	if err != nil {
		w.t.Fatal(err)
	}
	c := conn.(*fakeConn)
	if took := time.Since(began); c.host != host || took != after {
		w.t.Errorf("reached %s after %v, want %s after %v", c.host, took, host, after)
	}
	return c
}

func TestSlowLookupOnlyDelays(t *testing.T) {
	inWorld(t, "a look-up outlasts impatient callers", func(w *world) {
		w.delay = slow
		for range 3 {
			_, err := w.dial(1500 * time.Millisecond)
			if failed, ok := errors.AsType[*net.DNSError](err); !ok || !failed.Timeout() {
				w.t.Errorf("the error is %v", err)
			}
		}
		if w.reaches(oldHome, 500*time.Millisecond); w.lookups != 1 {
			w.t.Errorf("%d look-ups", w.lookups)
		}
	})
	inWorld(t, "the last known address serves", func(w *world) {
		w.reaches(oldHome, 0)
		w.delay = slow
		w.reaches(oldHome, defaultGrace)
		w.reaches(oldHome, 0)
	})
	inWorld(t, "a host that comes back is not left waiting for the answer", func(w *world) {
		w.reaches(oldHome, 0)
		w.delay, w.hosts[oldHome] = slow, syscall.ECONNREFUSED
		time.AfterFunc(900*time.Millisecond, func() { w.set(func() { w.hosts[oldHome] = nil }) })
		w.reaches(oldHome, time.Second)
	})
	inWorld(t, "failed look-ups keep the address", func(w *world) {
		w.reaches(oldHome, 0)
		w.failure = &net.DNSError{Err: "server misbehaving", IsTemporary: true}
		w.reaches(oldHome, 0)
		w.reaches(oldHome, 0)
	})
	inWorld(t, "Await waits only for the first answer", func(w *world) {
		w.delay = slow
		began := time.Now()
		for range 2 {
			if w.dialer.Names.Await(w.t.Context(), "node"); time.Since(began) != slow {
				w.t.Errorf("returned after %v", time.Since(began))
			}
		}
	})
}

func TestMovedHostIsFound(t *testing.T) {
	inWorld(t, "a prompt answer wins", func(w *world) {
		w.reaches(oldHome, 0)
		w.answer = []string{newHome}
		w.reaches(newHome, 0)
	})
	for name, leave := range map[string]func(w *world){
		"the old address refuses":   func(w *world) { w.hosts[oldHome] = syscall.ECONNREFUSED },
		"the old address is silent": func(w *world) { delete(w.hosts, oldHome) },
	} {
		inWorld(t, name, func(w *world) {
			w.reaches(oldHome, 0)
			w.delay, w.answer = slow, []string{newHome}
			leave(w)
			if _, err := w.dial(time.Second); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
				w.t.Errorf("before the answer the error is %v", err)
			}
			w.reaches(newHome, slow-time.Second)
			w.reaches(newHome, defaultGrace)
		})
	}
	for _, moves := range []bool{false, true} {
		inWorld(t, fmt.Sprint("the old address accepts, and the host has moved: ", moves), func(w *world) {
			w.dialer.CloseIfMoved = true
			w.reaches(oldHome, 0)
			time.Sleep(time.Hour)
			if w.delay = slow; moves {
				w.answer = []string{newHome}
			}
			c := w.reaches(oldHome, defaultGrace)
			if time.Sleep(slow); c.closed.Load() != moves {
				w.t.Errorf("closed: %t", c.closed.Load())
			}
		})
	}
	inWorld(t, "a removed name is not dialled", func(w *world) {
		w.reaches(oldHome, 0)
		w.failure = &net.DNSError{Err: "no such host", IsNotFound: true}
		if _, err := w.dial(time.Minute); !Unknown(err) {
			w.t.Errorf("the error is %v", err)
		}
	})
	inWorld(t, "Current waits for the answer", func(w *world) {
		w.dialer.Current = true
		w.reaches(oldHome, 0)
		w.delay, w.answer = slow, []string{newHome}
		w.reaches(newHome, slow)
		w.failure = &net.DNSError{Err: "server misbehaving", IsTemporary: true}
		if _, err := w.dial(time.Minute); !errors.Is(err, w.failure) {
			w.t.Errorf("the error is %v", err)
		}
	})
}

func TestEveryAddressOfAHostIsTried(t *testing.T) {
	inWorld(t, "two addresses", func(w *world) {
		w.answer, w.hosts[oldHome] = []string{oldHome, newHome}, syscall.ECONNREFUSED
		w.reaches(newHome, 0)
		w.hosts[newHome] = syscall.ENETUNREACH
		if _, err := w.dial(time.Minute); !errors.Is(err, syscall.ECONNREFUSED) {
			w.t.Errorf("the error is %v, not that of the first address", err)
		}
		w.hosts = map[string]error{newHome: nil}
		w.reaches(newHome, headStart)
	})
}
