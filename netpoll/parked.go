package netpoll

// parkedBytesMin is the least that a handler must hold of a paused connection for it to count. A connection that holds less has
// frames that fit the landing window, and is served whatever the others hold.
const parkedBytesMin = recvWindowBytes

// park notes that the handler has paused the connection while it holds frames. Such frames wait for a disk or another node,
// and the connection's next ones will probably wait too.
func (c *Conn) park() {
	if held := c.held.Load(); held >= parkedBytesMin {
		c.parks = true
		c.srv.memory.parked.Add(held - c.parked.Swap(held))
	}
}

// unpark ends the count of park, on any thread.
func (c *Conn) unpark() {
	if c.parked.Load() != 0 {
		c.srv.memory.parked.Add(-c.parked.Swap(0))
	}
}

// yields reports whether the connection must leave its next frame in the socket, because its last ones were parked and such frames
// crowd the memory. The last quarter is thus left to the connections whose frames are handled at once.
func (c *Conn) yields() bool {
	m := c.srv.memory
	return c.parks && m.parked.Load() > m.total/4 && m.used.Load() > m.total/4*3
}
