package listener

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"millrace/internal/dial"
	"millrace/netpoll"
)

const (
	// lookupWait is how long the metadata's goroutine waits for the addresses of the hosts in max.connections.per.ip.overrides.
	lookupWait = 2 * time.Second
	// lookupRetry is the pause after a look-up that no name server has answered.
	lookupRetry = 5 * time.Second
)

// LimitConnections applies the limits of connections when they have changed. It first runs before the listeners accept any.
// fit reduces the wanted number of connections to what a limit of open files allows. Calls must not overlap.
func (s *Set) LimitConnections(srv *netpoll.Server, files int, fit func(wanted, files int) int) {
	limits := s.o.Config.ConnectionLimits()
	if limits == s.limits {
		return
	}
	s.limits = limits
	most := fit(limits.Total, files)
	if most < limits.Total {
		s.o.Logger.Info("max.connections reduced to fit the open file limit (LimitNOFILE, ulimit -n)", "connections", most, "open_files", files)
	}
	s.overrides.follow(s.o.Context, limits.OfHosts(), func(ofIP map[netip.Addr]int) { srv.LimitConns(most, limits.PerIP, ofIP) })
}

// overrides turns the hosts of max.connections.per.ip.overrides into addresses. A host whose look-up is late keeps its last
// known addresses, and gets the new ones when they arrive.
type overrides struct {
	names  *dial.Names
	logger *slog.Logger

	mu    sync.Mutex
	stop  context.CancelFunc // ends the look-ups for hosts
	hosts map[string]int
	found map[string][]netip.Addr
	apply func(map[netip.Addr]int) // nil while follow waits, so that prompt answers take effect together
}

// follow calls apply with the limit of each address before it returns, and again for each late answer until ctx ends or
// follow is called again.
func (o *overrides) follow(ctx context.Context, hosts map[string]int, apply func(map[netip.Addr]int)) {
	ctx = o.replace(ctx, hosts)
	tried := make(chan struct{}, len(hosts))
	for host := range hosts {
		go o.resolve(ctx, host, sync.OnceFunc(func() { tried <- struct{}{} }))
	}
	waiting, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	for range hosts {
		select {
		case <-tried:
		case <-waiting.Done():
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.apply = apply
	apply(o.byAddress())
}

// replace ends the look-ups for the former hosts, and returns the context of those for the new ones.
func (o *overrides) replace(ctx context.Context, hosts map[string]int) context.Context {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.stop != nil {
		o.stop()
	}
	ctx, o.stop = context.WithCancel(ctx)
	kept := map[string][]netip.Addr{}
	for host := range hosts {
		kept[host] = o.found[host]
	}
	o.hosts, o.found, o.apply = hosts, kept, nil
	return ctx
}

// resolve looks a host up until a name server answers. It calls tried after each attempt.
func (o *overrides) resolve(ctx context.Context, host string, tried func()) {
	for first := true; ctx.Err() == nil; first = false {
		addresses, err := o.names.Resolve(ctx, host)
		if err != nil && first && ctx.Err() == nil {
			o.logger.Warn("cannot resolve a host in max.connections.per.ip.overrides: max.connections.per.ip applies to it, unless an earlier address is known", "host", host, "err", err)
		}
		if err == nil || dial.Unknown(err) {
			o.learn(ctx, host, addresses)
			tried()
			return
		}
		tried()
		select {
		case <-ctx.Done():
		case <-time.After(lookupRetry):
		}
	}
}

func (o *overrides) learn(ctx context.Context, host string, addresses []netip.Addr) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	if o.found[host] = addresses; o.apply != nil {
		o.apply(o.byAddress())
	}
}

// byAddress gives each address of a host the limit of the host. A host with several names gets the lowest of their limits.
// mu must be held.
func (o *overrides) byAddress() map[netip.Addr]int {
	limits := map[netip.Addr]int{}
	for host, limit := range o.hosts {
		for _, a := range o.found[host] {
			a = a.WithZone("")
			if other, ok := limits[a]; !ok || limit < other {
				limits[a] = limit
			}
		}
	}
	return limits
}
