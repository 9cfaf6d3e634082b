package dial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

const (
	defaultGrace = 500 * time.Millisecond
	// retryPause is the time between attempts at the last known addresses.
	retryPause = 250 * time.Millisecond
	// headStart is the time after which a host's next address is tried beside the earlier ones, as in package net.
	headStart = 300 * time.Millisecond
	// recent is the age up to which an answer counts as right, whatever the next one says. Kafka's clients keep one as long.
	recent = 30 * time.Second
)

// Dialer opens connections. The zero value is ready for use.
type Dialer struct {
	Names *Names // nil means System
	// Timeout limits an attempt to connect, without the look-up; 0 leaves that to the context.
	Timeout time.Duration
	// Grace is how long a look-up may take before the last known addresses are tried; 0 means 500 ms.
	Grace time.Duration
	// Current forbids the last known addresses. It is for callers that draw conclusions from a failure.
	Current bool
	// CloseIfMoved closes a connection to an address that was learnt long ago, if the late answer lacks that address. It is
	// for lasting connections whose protocol does not identify the peer.
	CloseIfMoved bool

	socket func(ctx context.Context, network, address string) (net.Conn, error) // for tests; nil means package net
}

// DialContext connects to an address of the form host:port, like net.Dialer's method.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !isName(host) {
		return d.connect(ctx, network, address)
	}
	l := cmp.Or(d.Names, System).ask(host)
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	fallsBack := !d.Current && len(l.last.addrs) > 0
	if fallsBack && !l.endsWithin(waiting, cmp.Or(d.Grace, defaultGrace)-time.Since(l.began)) {
		if conn := d.connectMeanwhile(waiting, l, network, port); conn != nil {
			return conn, nil
		}
	}
	addrs, err := l.wait(waiting)
	if err != nil {
		if !fallsBack || !l.ended() || Unknown(err) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
		addrs = l.last.addrs
	}
	conn, _, err := d.connectAny(ctx, network, addrs, port)
	return conn, err
}

// connectMeanwhile tries the last known addresses until one accepts, the look-up ends or ctx does. It reports no failure,
// because the host may be elsewhere by now.
func (d Dialer) connectMeanwhile(ctx context.Context, l *lookup, network, port string) net.Conn {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		l.endsWithin(ctx, patience)
		cancel()
	}()
	for ctx.Err() == nil {
		conn, addr, err := d.connectAny(ctx, network, l.last.addrs, port)
		if err == nil {
			if d.CloseIfMoved && time.Since(l.last.at) > recent {
				go closeIfMoved(conn, addr, l)
			}
			return conn
		}
		if l.endsWithin(ctx, retryPause) {
			break
		}
	}
	return nil
}

func closeIfMoved(conn net.Conn, addr netip.Addr, l *lookup) {
	if <-l.done; l.err == nil && !slices.Contains(l.got.addrs, addr) {
		_ = conn.Close() // its user sees the end, and dials again
	}
}

// attempt is the outcome of connecting to one of a host's addresses.
type attempt struct {
	index int
	conn  net.Conn
	err   error
}

// connectAny returns the first connection that one of the addresses accepts, or else the error of the first address. An
// attempt begins when another one fails, or when the one before it has had its head start.
func (d Dialer) connectAny(ctx context.Context, network string, addrs []netip.Addr, port string) (net.Conn, netip.Addr, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes, returned := make(chan attempt), make(chan struct{})
	defer close(returned)
	try := func(index int) {
		conn, err := d.connect(ctx, network, net.JoinHostPort(addrs[index].String(), port))
		select {
		case outcomes <- attempt{index, conn, err}:
		case <-returned:
			if err == nil {
				_ = conn.Close() // another address was faster
			}
		}
	}
	var failure error
	for begun, failed := 0, 0; failed < len(addrs); {
		var next <-chan time.Time
		if begun < len(addrs) {
			go try(begun)
			begun++
			next = time.After(headStart)
		}
		select {
		case <-next:
		case a := <-outcomes:
			if a.err == nil {
				return a.conn, addrs[a.index], nil
			}
			if failed++; a.index == 0 {
				failure = a.err
			}
		}
	}
	return nil, netip.Addr{}, failure
}

// connect connects to an address that needs no look-up.
func (d Dialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if d.socket != nil {
		return d.socket(ctx, network, address)
	}
	return (&net.Dialer{Timeout: d.Timeout}).DialContext(ctx, network, address)
}
