package delegation

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Conn is a client's connection. Any goroutine may close it, and Close does not block.
type Conn interface{ Close(reason error) }

// connections has the connections that have authenticated with a token.
type connections struct {
	mu      sync.Mutex
	tokenOf map[Conn]string
	byToken map[string]map[Conn]struct{}

	closed atomic.Int64
}

// Track records the token with which a connection has authenticated last, so that it is closed when the token ends. The id
// is empty if the connection has used no token, or is closed.
func (h *Handlers) Track(conn Conn, id string) {
	if !h.enabled() {
		return
	}
	h.conns.set(conn, id)
	if id != "" {
		h.closeIfEnded(id) // which may have happened during the login
	}
}

// Disconnected returns how many connections were closed because their token had ended.
func (h *Handlers) Disconnected() int64 { return h.conns.closed.Load() }

// closeEnded closes the connections of all tokens that have expired or were deleted.
func (h *Handlers) closeEnded() {
	for _, id := range h.conns.tokens() {
		h.closeIfEnded(id)
	}
}

func (h *Handlers) closeIfEnded(id string) {
	if _, err := h.valid(h.o.View.Image(), id); err != nil {
		h.conns.close(id, err)
	}
}

func (c *connections) set(conn Conn, id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, had := c.tokenOf[conn]; had {
		delete(c.tokenOf, conn)
		if delete(c.byToken[old], conn); len(c.byToken[old]) == 0 {
			delete(c.byToken, old)
		}
	}
	if id == "" {
		return
	}
	if c.byToken[id] == nil {
		c.byToken[id] = map[Conn]struct{}{}
	}
	c.tokenOf[conn], c.byToken[id][conn] = id, struct{}{}
}

// tokens returns the ids of the tokens that have connections.
func (c *connections) tokens() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.byToken))
}

// close closes the connections of a token and forgets them.
func (c *connections) close(id string, reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn := range c.byToken[id] {
		c.closed.Add(1)
		conn.Close(reason)
		delete(c.tokenOf, conn)
	}
	delete(c.byToken, id)
}
