package listener

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"millrace/broker/request"
	"millrace/internal/dial"
	"millrace/internal/rush"
	"millrace/netpoll"
)

func TestOverrideAppliesWhenItsLookupEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gateway, listed := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
		var lookups atomic.Int32
		o := overrides{logger: slog.New(slog.DiscardHandler), names: &dial.Names{Lookup: func(context.Context, string) ([]netip.Addr, error) {
			if time.Sleep(5 * time.Second); lookups.Add(1) == 1 {
				return nil, &net.DNSError{Err: "i/o timeout", IsTimeout: true}
			}
			return []netip.Addr{gateway}, nil
		}}}
		var applied atomic.Value
		follow := func(limit int) {
			began := time.Now()
			o.follow(t.Context(), map[string]int{"gateway": limit, listed.String(): 1}, func(m map[netip.Addr]int) { applied.Store(m) })
			if took := time.Since(began); took > lookupWait {
				t.Errorf("the metadata waited %v", took)
			}
		}
		want := func(when string, limits map[netip.Addr]int) {
			if got := applied.Load().(map[netip.Addr]int); !maps.Equal(got, limits) {
				t.Errorf("%s: %v, want %v", when, got, limits)
			}
		}
		follow(7)
		want("at first", map[netip.Addr]int{listed: 1})
		time.Sleep(time.Minute)
		want("after the second look-up", map[netip.Addr]int{gateway: 7, listed: 1})
		follow(9)
		want("while the next answer is late", map[netip.Addr]int{gateway: 9, listed: 1})
		time.Sleep(time.Minute)
	})
}

func TestEachKindOfRefusalIsLoggedAtABoundedRate(t *testing.T) {
	var log bytes.Buffer
	s := New(Options{
		Logger: slog.New(slog.NewTextHandler(&log, nil)), Now: func() time.Time { return time.Unix(1e9, 0) },
		ConnectionRate: func(netip.Addr) float64 { return 2.5 },
	})
	for limit, want := range map[netpoll.Limit][2]string{
		netpoll.LimitTotal: {`max.connections"`, "50"}, netpoll.LimitPerIP: {"max.connections.per.ip", "50"},
		netpoll.LimitRate: {"connection_creation_rate", "2.5"}, netpoll.LimitFiles: {"open file limit", "50"},
	} {
		log.Reset()
		for i := range 100 {
			peer := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i / 2)}), uint16(i))
			s.refused("CLIENT", netpoll.Refusal{Peer: peer, Limit: limit, Max: 50})
		}
		if text := log.String(); strings.Count(text, want[0]) < 10 || strings.Count(text, "\n") != 10 || !strings.Contains(text, "host=/192.0.2.9 limit="+want[1]) {
			t.Errorf("limit %d: %s", limit, text)
		}
	}
}

func TestNoPasswordIsCheckedForAClosedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Logins{Checkers: request.NewWorkers(t.Context(), 10), checking: rush.NewGate(1), checked: map[*netpoll.Conn]chan struct{}{}}
		l.checking.Enter(false, nil)
		var order string
		var ended atomic.Int32
		for _, name := range []string{"again", "older", "newer", "closed"} {
			conn := new(netpoll.Conn)
			l.Check(conn, name == "again", func(context.Context) { order += name + " " }, func() { ended.Add(1) })
			if name == "closed" {
				l.Forget(conn, nil)
			}
			synctest.Wait()
		}
		l.checking.Leave()
		if l.Checkers.Wait(); order != "again newer older " || ended.Load() != 4 || len(l.checked) != 0 {
			t.Errorf("checked: %s; %d have ended, %d are left", order, ended.Load(), len(l.checked))
		}
	})
}
