package netpoll

import (
	"math"
	"net/netip"
	"sync"
)

const (
	strangerFrameBytes = 64 << 10
	strangerRetry      = 20            // ms until a paused listener checks for a free place
	notSilent          = math.MaxInt64 // value of Conn.heard while the server has to do the next step
	// A stranger that has been silent for strangerSilence, in ms, may be closed to let another one in. If one address has many of
	// the places, the time is shorter in proportion, but not below 1/firstPart of it, because the first message follows the
	// connection at once. After the first answer it is not below 1/answerPart, because the next message takes a round trip.
	strangerSilence = 1000
	firstPart       = 20
	answerPart      = 3
	// The server is behind if more than 1/behindPart of the places wait for it.
	behindPart = 4
)

// strangers are the connections whose peers have not authenticated: in their TLS handshake, or before their login. Safe
// for concurrent use.
type strangers struct {
	max     int
	silence int64 // strangerSilence, or less for tests
	mu      sync.Mutex
	conns   map[*Conn]struct{}
	perIP   map[netip.Addr]int
}

func newStrangers(most int) *strangers {
	return &strangers{max: most, silence: strangerSilence, conns: map[*Conn]struct{}{}, perIP: map[netip.Addr]int{}}
}

// networkOf returns what counts as one address among strangers. For IPv6 it is the /64, because a client has 2^64 addresses there.
func networkOf(a netip.Addr) netip.Addr {
	if a.Is6() {
		p, err := a.WithZone("").Prefix(64)
		if err == nil {
			return p.Addr()
		}
	}
	return a
}

func (s *strangers) enter(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[c] = struct{}{}
	s.perIP[networkOf(c.remote.Addr())]++
}

// leave removes c if it is a stranger.
func (s *strangers) leave(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(c)
}

func (s *strangers) forget(c *Conn) {
	if _, ok := s.conns[c]; !ok {
		return
	}
	delete(s.conns, c)
	key := networkOf(c.remote.Addr())
	if s.perIP[key]--; s.perIP[key] == 0 {
		delete(s.perIP, key)
	}
}

func (s *strangers) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns) >= s.max
}

// makeRoom frees a place for another stranger when all are taken. It closes one that has been silent for long enough
// (see strangerSilence), from the address that has the most. If there is none, it returns false, and the next client
// waits in the kernel's queue. It also does so while the server is behind.
func (s *strangers) makeRoom(now int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.serverIsBehind() {
		return false
	}
	var out *Conn
	most := 0
	for c := range s.conns {
		n := s.perIP[networkOf(c.remote.Addr())]
		part := int64(firstPart)
		if c.greeted.Load() {
			part = answerPart
		}
		patience := max(s.silence*int64(s.max-n)/int64(s.max), s.silence/part)
		if heard := c.lastActivity.Load(); n > most && heard != notSilent && now-heard >= patience {
			out, most = c, n
			if 2*n > len(s.conns) {
				break // no address has more
			}
		}
	}
	if out == nil {
		return false
	}
	s.forget(out)
	out.Close(ErrLoginCrowd)
	return true
}

// serverIsBehind reports whether many of the places belong to strangers that wait for the server. Another one would only wait
// too, and closing one for it would waste what was computed for that one. mu must be held.
func (s *strangers) serverIsBehind() bool {
	waiting := 0
	for c := range s.conns {
		if c.lastActivity.Load() == notSilent {
			if waiting++; waiting > s.max/behindPart {
				return true
			}
		}
	}
	return false
}

// admitStranger starts the time in which a peer must authenticate.
func (c *Conn) admitStranger() {
	c.login = c.loop.After(c.srv.opts.LoginTimeout, (*loginExpiry)(c))
	if c.from.o.Login {
		c.SetMaxFrameBytes(strangerFrameBytes)
	}
}

// Trust notes that the peer has logged in, on a listener with ListenOptions.Login. The loop's thread only.
func (c *Conn) Trust() {
	if c.trusted {
		return
	}
	c.trusted = true
	c.login.Stop()
	c.maxFrame = c.srv.opts.MaxFrameBytes
	c.srv.strangers.leave(c)
}

// loginExpiry closes the connection at the end of LoginTimeout.
type loginExpiry Conn

// Run implements Task.
func (k *loginExpiry) Run() { (*Conn)(k).Close(ErrLoginTimeout) }
