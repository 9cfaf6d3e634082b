package dial

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// lookupTimeout ends a look-up that the resolver's own limits have not ended.
	lookupTimeout = 2 * time.Minute
	// patience is how long a caller waits for a look-up: a resolver gives each silent name server five seconds.
	patience = 15 * time.Second
	// namesMax bounds the names that are remembered, because other clusters supply some of them.
	namesMax = 4096
)

// Names looks up host names and remembers their addresses. The zero value uses the system's resolver. It is safe for
// concurrent use.
type Names struct {
	// Lookup returns the addresses of a name; nil means the system's resolver.
	Lookup func(ctx context.Context, host string) ([]netip.Addr, error)

	mu     sync.Mutex
	newest map[string]*lookup
}

// System has the names of this process.
var System = new(Names)

// answer is the result of a successful look-up.
type answer struct {
	addrs []netip.Addr
	at    time.Time
}

// lookup is one question to the resolver. got and err may be read once done is closed; the rest never changes.
type lookup struct {
	host  string
	began time.Time
	last  answer // of the newest earlier look-up that succeeded
	done  chan struct{}
	got   answer
	err   error
}

// Resolve looks a host up, and waits for the result until ctx ends. The host may be an address.
func (n *Names) Resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr.Unmap()}, nil
	}
	return n.ask(host).wait(ctx)
}

// Await returns when an address of a host is known, or its look-up has failed. A caller uses it before it starts a deadline
// that would otherwise include the first look-up. The dial that follows reports any failure.
func (n *Names) Await(ctx context.Context, host string) {
	if !isName(host) {
		return
	}
	if l := n.ask(host); len(l.last.addrs) == 0 {
		l.endsWithin(ctx, patience)
	}
}

// Unknown reports whether err is a name server's answer that a name has no address, as opposed to a failure to get an answer.
func Unknown(err error) bool {
	failed, ok := errors.AsType[*net.DNSError](err)
	return ok && failed.IsNotFound
}

func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

// ask returns the look-up of a name that is in progress, and starts one if there is none.
func (n *Names) ask(host string) *lookup {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.newest[host]
	if before != nil && !before.ended() {
		return before
	}
	l := &lookup{host: host, began: time.Now(), done: make(chan struct{})}
	switch {
	case before != nil && before.err == nil:
		l.last = before.got
	case before != nil:
		l.last = before.last
	case n.newest == nil:
		n.newest = map[string]*lookup{}
	case len(n.newest) >= namesMax:
		maps.DeleteFunc(n.newest, func(_ string, old *lookup) bool { return old.ended() })
	}
	n.newest[host] = l
	go n.run(l)
	return l
}

func (n *Names) run(l *lookup) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	var found []netip.Addr
	if n.Lookup != nil {
		found, l.err = n.Lookup(ctx, l.host)
	} else {
		found, l.err = lookupBySystem(ctx, l.host)
	}
	if l.err == nil && len(found) == 0 {
		l.err = &net.DNSError{Err: "no such host", Name: l.host, IsNotFound: true}
	}
	for _, addr := range found {
		l.got.addrs = append(l.got.addrs, addr.Unmap())
	}
	l.got.at = time.Now()
}

func (l *lookup) ended() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// endsWithin waits for the look-up, at most for d or until ctx ends, and reports whether it has ended.
func (l *lookup) endsWithin(ctx context.Context, d time.Duration) bool {
	select {
	case <-l.done:
	case <-ctx.Done():
	case <-time.After(d):
	}
	return l.ended()
}

// wait returns the result of the look-up. If ctx ends first, the error is that of package net for this case.
func (l *lookup) wait(ctx context.Context) ([]netip.Addr, error) {
	select {
	case <-l.done:
	case <-ctx.Done():
	}
	switch {
	case l.ended():
		return l.got.addrs, l.err
	case errors.Is(ctx.Err(), context.Canceled):
		return nil, &net.DNSError{Err: "operation was canceled", Name: l.host, UnwrapErr: ctx.Err()}
	default:
		return nil, &net.DNSError{Err: "i/o timeout", Name: l.host, UnwrapErr: ctx.Err(), IsTimeout: true, IsTemporary: true}
	}
}
