package netpoll

import "time"

// waitForMemory puts c on the waiting list.
func (l *Loop) waitForMemory(c *Conn) {
	if !l.waiting.has(c) {
		l.waiting.pushBack(c)
		l.counts.starved++
	}
	if l.waitingSince == 0 {
		l.waitingSince = max(l.now, 1)
	}
	l.srv.memory.waiting.Store(true)
	l.srv.emptyStocks()
	l.sweepSoon()
}

// gotMemory removes c from the waiting list, because it got memory or no longer needs it.
func (l *Loop) gotMemory(c *Conn) {
	if l.waiting.has(c) {
		l.waiting.remove(c)
		if l.waiting.front == nil {
			l.waitingSince = 0
		}
	}
}

// retrying makes the waiting connections try again, a moment after memory was returned. The pause keeps thousands of
// them from trying for every kilobyte.
type retrying Loop

// Run implements Task.
func (k *retrying) Run() {
	l := (*Loop)(k)
	if l.waiting.front != nil && !l.retrySoon {
		l.retrySoon = true
		l.Schedule(l.now+retryPause, (*retry)(l))
	}
}

type retry Loop

// Run implements Task.
func (k *retry) Run() {
	l := (*Loop)(k)
	l.retrySoon = false
	l.retryWaiting()
}

func (l *Loop) retryWaiting() {
	for c := l.waiting.front; c != nil; {
		next := l.waiting.after(c)
		if c.muted() {
			l.gotMemory(c)
		} else {
			c.readMore()
		}
		c = next
	}
}

// sweepSoon starts the sweeper if it does not run. It runs only while some connection has a half frame, is blocked, or
// waits for memory.
func (l *Loop) sweepSoon() {
	if l.sweeping {
		return
	}
	l.sweeping = true
	l.Schedule(l.now+l.sweepPeriod(), (*sweeping)(l))
}

func (l *Loop) sweepPeriod() int64 {
	o := &l.srv.opts
	period := min(o.FrameTimeout, o.WriteTimeout) / 8
	return min(max(period.Milliseconds(), 5), 100)
}

// sweeping checks the deadlines of half frames and blocked connections.
type sweeping Loop

// Run implements Task.
func (k *sweeping) Run() {
	l := (*Loop)(k)
	l.sweeping = false
	l.sweepHalf()
	l.sweepBlocked()
	if l.waiting.front != nil {
		if l.now-l.waitingSince >= l.srv.opts.shedAge.Milliseconds() {
			l.shed()
		}
		// Memory that was returned before a connection was marked waiting did not wake it.
		l.srv.memory.waiting.Store(true)
		l.retryWaiting()
	}
	if l.half.front != nil || l.blocked.front != nil || l.waiting.front != nil {
		l.sweepSoon()
	}
}

func (l *Loop) sweepHalf() {
	timeout := l.srv.opts.FrameTimeout.Milliseconds()
	queued := int(l.srv.memory.total) / queuedShare / len(l.srv.loops)
	for c := l.half.front; c != nil; c = l.half.after(c) {
		if c.known() && l.waiting.has(c) && c.claimed <= queued {
			// The frame waits for its turn, and holds too little to be in the way. That time does not count.
			queued -= c.claimed
			c.began = l.now
			continue
		}
		if c.muted() {
			// The server does not read, so the time does not count. It does for a frame that was put back: see shed.
			if !c.waits {
				c.began = l.now
			}
			continue
		}
		if l.now-c.began >= timeout+int64(c.w-c.r)*1000/frameRateMin {
			c.Close(ErrFrameTimeout)
		}
	}
}

// muted reports whether the server does not want frames from c at the moment.
func (c *Conn) muted() bool {
	o := &c.srv.opts
	return c.paused || c.slots.inflight() >= o.MaxInflight || c.frames.held.Load()+int64(c.outBytes) >= o.ConnMemory
}

func (l *Loop) sweepBlocked() {
	timeout := l.srv.opts.WriteTimeout.Milliseconds()
	for c := l.blocked.front; c != nil && l.now-c.progressed >= timeout; c = l.blocked.after(c) {
		c.fail(ErrWriteTimeout)
	}
}

// shed closes the oldest half frames until half of what they claim is free. If they claim little, it is shedAnswers.
func (l *Loop) shed() {
	m := l.srv.memory
	half := m.half.Load()
	if half < m.used.Load()/4 {
		l.shedAnswers()
		return
	}
	excess := half / 2
	for c := l.half.front; c != nil && excess > 0; c = l.half.after(c) {
		if l.now-c.began < c.patience() {
			continue
		}
		excess -= int64(len(c.in.mem))
		c.Close(ErrShed)
	}
}

// patience is the age in ms from which the half frame of c may be shed. A known peer that keeps sending earns more with each byte.
func (c *Conn) patience() int64 {
	age := c.srv.opts.shedAge.Milliseconds()
	if !c.known() {
		return age
	}
	if age *= knownPatience; !c.waits && c.loop.now-c.active < age {
		age += int64(c.w-c.r) * 1000 / knownRate
	}
	return age
}

// shedAnswers closes the connection with the most answers that wait for an earlier one, if all such answers are a good
// part of the memory. Answers that a peer does not take have WriteTimeout instead.
func (l *Loop) shedAnswers() {
	var most *Conn
	held := 0
	for _, c := range l.conns {
		if c.unsent() {
			continue
		}
		held += c.outBytes
		if most == nil || c.outBytes > most.outBytes {
			most = c
		}
	}
	if int64(held) > l.srv.memory.used.Load()/4/int64(len(l.srv.loops)) {
		most.fail(ErrSlowReader)
	}
}

// idling checks IdleTimeout. It runs about once in that time instead of at every byte.
type idling Conn

// Run implements Task.
func (k *idling) Run() {
	c := (*Conn)(k)
	if c.Closed() {
		return
	}
	l := c.loop
	timeout := c.srv.opts.IdleTimeout
	idle := time.Duration(l.now-c.active) * time.Millisecond
	if !c.gone && (c.slots.inflight() > 0 || c.unsent() || c.paused) {
		idle = 0
	}
	if idle >= timeout {
		c.Close(ErrIdle)
		return
	}
	c.idle = l.After(timeout-idle, k)
}
