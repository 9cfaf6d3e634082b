package netpoll

// parkedBytesMin is the least that a handler must hold of a paused connection for it to count. A connection that holds less has
// frames that fit the landing window, and is served whatever the others hold.
const parkedBytesMin = recvWindowBytes

// park notes that the handler has paused the connection while it holds frames. Such frames wait for a disk or another node,
// and the connection's next ones will probably wait too.
func (c *Conn) park() {
	held, m := c.frames.held.Load(), c.srv.memory
	if held < parkedBytesMin {
		return
	}
	before := c.frames.parked.Swap(held)
	if before == 0 {
		m.parkedConns.Add(1)
	}
	m.parked.Add(held - before)
	c.frames.lastParked = held
}

// unpark ends the count of park, on any thread.
func (c *Conn) unpark() {
	if c.frames.parked.Load() == 0 {
		return
	}
	if before := c.frames.parked.Swap(0); before != 0 {
		c.srv.memory.parked.Add(-before)
		c.srv.memory.parkedConns.Add(-1)
	}
}

// yields reports whether the connection must leave its next frame in the socket, because its last ones were parked and such frames
// crowd the memory. The last quarter is thus left to the connections whose frames are handled at once, or take less than half of
// what the others park.
func (c *Conn) yields() bool {
	if c.frames.lastParked == 0 {
		return false
	}
	m := c.srv.memory
	parked := m.parked.Load()
	return parked > m.total/4 && m.used.Load() > m.total/4*3 && 2*c.frames.lastParked*m.parkedConns.Load() > parked
}
