package replica

// Waits counts the produce requests that wait at one moment. By Little's law, its mean over some time is the time that requests have
// spent waiting in each second.
type Waits struct {
	// Flush counts the requests with a batch that this broker has not flushed yet, and Followers the others.
	Flush, Followers int
	// Lacking counts for each follower the requests with a batch that this broker has flushed and that follower has not. It leaves
	// out a follower that has refused the batch, as one with a full disk does: no slow part explains that wait.
	Lacking map[int32]int
}

// WaitCounter counts waiting requests from outside, so that the requests themselves need no clock. The zero value is ready. It is not
// safe for concurrent use.
type WaitCounter struct {
	unflushed map[CollectedWaiter]bool // has every waiting request
	lacking   map[lack]struct{}
	followers map[int32]int
}

type lack struct {
	request  CollectedWaiter
	follower int32
}

// Count looks at the partitions that a broker leads. The result is valid until the next call.
func (c *WaitCounter) Count(s *Set) (w Waits) {
	if c.unflushed == nil {
		c.unflushed, c.lacking, c.followers = map[CollectedWaiter]bool{}, map[lack]struct{}{}, map[int32]int{}
	}
	for _, p := range s.led() {
		if p.hw.Load() < p.log.AppendedEnd() {
			c.add(p)
		}
	}
	for _, unflushed := range c.unflushed {
		if unflushed {
			w.Flush++
		}
	}
	clear(c.followers)
	for l := range c.lacking {
		c.followers[l.follower]++
	}
	w.Followers, w.Lacking = len(c.unflushed)-w.Flush, c.followers
	clear(c.unflushed)
	clear(c.lacking)
	return w
}

// add notes the requests that wait in a partition. Only produce requests are a CollectedWaiter.
func (c *WaitCounter) add(p *Partition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != leading {
		return
	}
	flushed := p.log.AckEnd()
	for _, list := range []*waitList{&p.acks, &p.stored} {
		for _, e := range list.entries[list.head:] {
			request, produces := e.w.(CollectedWaiter)
			if !produces {
				continue
			}
			c.unflushed[request] = c.unflushed[request] || e.need > flushed
			if list != &p.acks || e.need > flushed {
				continue
			}
			for _, id := range p.lead.ISR() {
				if f := p.lead.Follower(id); f != nil && f.Stored() < e.need && !f.Refuses() {
					c.lacking[lack{request, id}] = struct{}{}
				}
			}
		}
	}
}
