package replication

import (
	"context"
	"sync"
	"time"

	"millrace/raft/transport"
)

// repeatAfter is how long a log message about a peer is not repeated. All lanes of a peer fail within that time.
const repeatAfter = 2 * time.Second

// peers holds what the connections of all lanes to and from another broker share. It is safe for concurrent use.
type peers struct {
	mu      sync.Mutex // a leaf lock
	dialing map[int32]*sync.Mutex
	logged  map[event]time.Time
}

// event is a kind of log message about a peer.
type event struct {
	peer      int32
	leads     bool // the peer is the leader
	malformed bool // it sent an invalid frame
}

// dial connects to a peer. The lanes of a peer take turns, because a cluster port limits unfinished handshakes, and
// raft needs them too when a node starts.
func (r *Replication) dial(ctx context.Context, peer int32, kind transport.Kind) (*transport.Conn, error) {
	turn := r.peers.turn(peer)
	turn.Lock()
	defer turn.Unlock()
	return r.o.Dial(ctx, peer, kind)
}

// turn returns the lock that is held while a peer is dialed.
func (p *peers) turn(peer int32) *sync.Mutex {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dialing[peer] == nil {
		p.dialing[peer] = new(sync.Mutex)
	}
	return p.dialing[peer]
}

// isNew reports whether an event should be logged, because no other lane has just done so.
func (p *peers) isNew(e event, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last, ok := p.logged[e]; ok && now.Sub(last).Abs() < repeatAfter {
		return false
	}
	p.logged[e] = now
	return true
}
