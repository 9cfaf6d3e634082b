package netpoll

import (
	"math"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// Limit is a reason for which a listener refuses a connection.
type Limit int

// The limits of new connections.
const (
	LimitTotal Limit = iota // Options.MaxConns
	LimitPerIP              // Options.MaxConnsPerIP, or the address's own limit
	LimitRate               // Options.Pace
	LimitFiles              // the open files of the process, or of the system
	limitCount
)

// Refusal is a connection that a limit has refused.
type Refusal struct {
	Peer  netip.AddrPort
	Limit Limit
	Max   int // the value of the limit; 0 for LimitRate, which only Options.Pace knows
}

// openFilesMax returns the process's limit of open files.
func openFilesMax() int {
	var files unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &files) // it fails only for wrong arguments
	return int(min(files.Cur, math.MaxInt32))
}

// limits counts connections. It has a lock, because every loop closes some.
type limits struct {
	mu       sync.Mutex
	max      int
	maxPerIP int
	maxOfIP  map[netip.Addr]int // replaces maxPerIP for single addresses
	count    int
	perIP    map[netip.Addr]int
	waiting  []chan struct{} // closed when count is 0
}

// enter counts a connection, or returns false and the limit that refuses it. As in Kafka, each IPv6 address counts by itself.
func (l *limits) enter(peer netip.AddrPort) (Refusal, bool) {
	key := peer.Addr().WithZone("")
	l.mu.Lock()
	defer l.mu.Unlock()
	most, ok := l.maxOfIP[key]
	if !ok {
		most = l.maxPerIP
	}
	switch {
	case l.count >= l.max:
		return Refusal{peer, LimitTotal, l.max}, false
	case l.perIP[key] >= most:
		return Refusal{peer, LimitPerIP, most}, false
	}
	l.count++
	l.perIP[key]++
	return Refusal{}, true
}

// set changes the limits for later connections.
func (l *limits) set(total, perIP int, ofIP map[netip.Addr]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.max, l.maxPerIP, l.maxOfIP = total, perIP, ofIP
}

func (l *limits) leave(a netip.Addr) {
	key := a.WithZone("")
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count--
	if l.perIP[key]--; l.perIP[key] == 0 {
		delete(l.perIP, key)
	}
	if l.count == 0 {
		for _, w := range l.waiting {
			close(w)
		}
		l.waiting = nil
	}
}

// empty returns a channel that is closed once there are no connections. None may enter after the call.
func (l *limits) empty() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := make(chan struct{})
	if l.count == 0 {
		close(w)
	} else {
		l.waiting = append(l.waiting, w)
	}
	return w
}

func (l *limits) total() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}
