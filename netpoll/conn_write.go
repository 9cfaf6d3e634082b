package netpoll

import "golang.org/x/sys/unix"

// flush sends what is queued, up to the turn's share.
func (c *Conn) flush() {
	l := c.loop
	if c.state.Load() == stateClosed || c.stuck || c.broken {
		return
	}
	for budget := sendBudgetBytes; c.unsent(); {
		if c.gone {
			(*goneConn)(c).dropAnswers()
			break
		}
		if budget <= 0 {
			l.markDirty(c)
			return
		}
		var n int
		var errno unix.Errno
		var err error
		if c.tls != nil {
			n, errno, err = c.push()
		} else if p := c.nextPart(); p.kind == partFile {
			n, errno, err = c.sendRange(p)
		} else {
			n, errno = c.sendMemory(budget)
		}
		if err != nil {
			c.fail(err)
			return
		}
		if errno == unix.EAGAIN {
			c.block()
			return
		}
		if errno != 0 && hasEnded(c.fd) {
			(*goneConn)(c).begin()
			continue
		}
		if errno != 0 {
			c.fail(errno)
			return
		}
		budget -= n
		c.written += int64(n)
		c.answered()
		l.counts.bytesOut += uint64(n)
		c.active, c.progressed = l.now, l.now
		if c.tls == nil {
			c.sent(n)
		}
	}
	l.blocked.remove(c)
	c.setCopying(false)
	if c.charged > 0 {
		c.recharge(c.ownBytes()) // answers that wait for an earlier one stay charged
	}
	if (l.drain || c.ending) && c.slots.inflight() == 0 {
		if c.ending {
			c.Close(ErrKeyUsed)
		}
		c.Close(ErrServerClosed)
	}
	c.readMore()
}

// nextPart is the first part that is not sent completely.
func (c *Conn) nextPart() *part { return &c.outFront.parts[c.outFront.at] }

// sendMemory writes the memory parts up to the next file part, of as many answers as fit into one call.
func (c *Conn) sendMemory(budget int) (int, unix.Errno) {
	l := c.loop
	count, bytes, more := 0, 0, false
gather:
	for r := c.outFront; r != nil; r = r.next {
		for i := r.at; i < len(r.parts); i++ {
			p := &r.parts[i]
			if p.kind == partFile {
				more = true
				break gather
			}
			if count == iovecsMax || bytes >= budget {
				break gather
			}
			take := min(len(p.mem), budget-bytes)
			l.iov[count].Base = &p.mem[0]
			l.iov[count].SetLen(take)
			count++
			bytes += take
		}
	}
	n, errno := send(c.fd, &l.msg, l.iov[:count], more)
	return n, errno
}

// sent removes n bytes that were sent from the front of the queue.
func (c *Conn) sent(n int) {
	for n > 0 {
		r := c.outFront
		p := &r.parts[r.at]
		left := len(p.mem)
		if p.kind == partFile {
			left = p.n
		}
		took := min(n, left)
		n -= took
		if p.kind == partFile {
			p.off += int64(took)
			p.n -= took
		} else {
			p.mem = p.mem[took:]
			if p.kind != partBudgeted {
				c.outBytes -= took
			}
		}
		if took < left {
			return
		}
		if p.owner != nil {
			p.owner.Release()
			p.owner = nil
		}
		r.at++
		if r.at == len(r.parts) {
			if c.outFront = r.next; c.outFront == nil {
				c.outBack = nil
			}
			r.recycle()
		}
	}
}

// block notes that the socket takes nothing more now.
func (c *Conn) block() {
	l := c.loop
	c.stuck = true
	if l.blocked.has(c) {
		if c.links[listBlocked].next != nil && c.progressed == l.now {
			l.blocked.remove(c)
			l.blocked.pushBack(c)
		}
	} else {
		c.progressed = l.now
		l.blocked.pushBack(c)
		l.sweepSoon()
	}
	if !c.inPins {
		for r := c.outFront; r != nil; r = r.next {
			if r.pinned() {
				l.pin(c)
				break
			}
		}
	}
	c.chargeAnswers()
}

// chargeAnswers charges answers that cannot leave now to the budget. Over budget it closes the connection.
func (c *Conn) chargeAnswers() {
	c.recharge(c.ownBytes())
	if (c.charged > 0 || c.tls != nil) && c.srv.memory.used.Load() > c.srv.memory.total {
		c.fail(ErrSlowReader)
	}
}

// ownBytes is what the answers hold of the Go heap. Memory of others is charged when it is copied.
func (c *Conn) ownBytes() int {
	n := 0
	for r := c.outFront; r != nil; r = r.next {
		n += len(r.buf)
	}
	c.slots.each(func(r *Response) { n += len(r.buf) })
	return n
}

// recharge sets how many bytes of answers are charged to the budget.
func (c *Conn) recharge(n int) {
	if d := n - c.charged; d > 0 {
		c.srv.memory.charge(d)
	} else if d < 0 {
		c.srv.memory.uncharge(-d)
	}
	c.charged = n
}

// pin notes that answers of c cannot be sent now. Their memory of others is copied after PinTimeout.
func (l *Loop) pin(c *Conn) {
	if c.inPins {
		return
	}
	if l.srv.opts.PinTimeout < 0 {
		c.unpin()
		return
	}
	c.inPins = true
	l.pins = append(l.pins, c)
	if len(l.pins) == 1 {
		l.pinTimer = l.After(l.srv.opts.PinTimeout, (*unpinning)(l))
	}
}

// unpinning copies that memory at the end of PinTimeout.
type unpinning Loop

// Run implements Task.
func (k *unpinning) Run() {
	l := (*Loop)(k)
	for i, c := range l.pins {
		l.pins[i] = nil
		c.inPins = false
		if !c.Closed() {
			c.unpin()
		}
	}
	l.pins = l.pins[:0]
}

// answerShare is how many answers of the size AnswerRoom fit into the free memory.
const answerShare = 32

// AnswerRoom is how much memory of others an answer should refer to. It is so little that the answers of many slow
// peers can be copied. Any thread.
func (c *Conn) AnswerRoom() int {
	m := c.srv.memory
	return int(max(m.total-m.used.Load(), 0) / answerShare)
}

// unpin copies what is left of others' memory and releases it. So a slow reader, or one whose answers wait for an
// earlier one, uses its own budget instead of the engine's buffers.
func (c *Conn) unpin() {
	ok := true
	copyParts := func(r *Response) {
		for i := r.at; ok && r.foreign && i < len(r.parts); i++ {
			if p := &r.parts[i]; p.kind == partMem {
				ok = c.copyPart(p)
			}
		}
		r.foreign = r.foreign && !ok
	}
	for r := c.outFront; r != nil; r = r.next {
		copyParts(r)
	}
	c.slots.each(copyParts)
	if !ok {
		c.fail(ErrSlowReader)
		return
	}
	c.chargeAnswers()
}

func (c *Conn) copyPart(p *part) bool {
	m := c.srv.memory
	n := len(p.mem)
	if int64(c.outBytes) > c.srv.opts.ConnMemory || !m.admit(sizeFor(n), n) {
		return false
	}
	k := m.alloc(n)
	copy(k.mem, p.mem)
	if p.owner != nil {
		p.owner.Release()
	}
	p.mem, p.owner, p.kind = k.mem[:n], k, partCopied
	c.srv.scheduleTrim()
	c.loop.counts.copied += uint64(n)
	return true
}
