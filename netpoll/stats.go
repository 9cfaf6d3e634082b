package netpoll

import (
	"errors"
	"sync/atomic"
)

// Stats are totals since the start, except Conns and MemoryUsed, which are current values.
type Stats struct {
	Conns      int
	MemoryUsed int64 // of Options.TotalMemory

	Accepted      uint64
	RefusedTotal  uint64 // by MaxConns
	RefusedPerIP  uint64 // by MaxConnsPerIP
	RefusedRate   uint64 // by Options.Pace
	RefusedNoFile uint64 // accepts that found no descriptor

	Closed       uint64 // for any reason
	ClosedIdle   uint64
	ClosedFrame  uint64 // half frames not complete in time
	ClosedShed   uint64 // half frames closed because others waited for memory
	ClosedSlow   uint64 // peers that did not take their answers
	ClosedLogin  uint64 // before the end of their login: too late, or to make room
	ClosedBroken uint64 // announced a frame that is too large or negative

	Handshakes    uint64 // of TLS
	BadHandshakes uint64

	Frames   uint64
	BytesIn  uint64
	BytesOut uint64
	Copied   uint64 // bytes of others' memory that were copied because a peer did not take them in time
	Starved  uint64 // times that a connection was refused memory
	Turns    uint64

	// EmptyTurns are the turns without traffic, a timer or a call of Loop.Worked. A readable descriptor and a posted task
	// are not work by themselves, because a loop that spins has one of them in every turn.
	EmptyTurns uint64

	Posts   uint64 // times that tasks were put into a loop's inbox
	Wakeups uint64 // system calls with which other threads ended a loop's sleep
}

// counts are a loop's own, since the last turn.
type counts struct {
	accepted, noFile                   uint64
	refused                            [limitCount]uint64
	gone, idle, frame, shed, slow, bad uint64
	login, hands, badHands             uint64
	frames, bytesIn, bytesOut          uint64
	copied, starved, turns, emptyTurns uint64
}

// hasTraffic reports whether bytes or frames have moved, or a connection has come or gone.
func (c *counts) hasTraffic() bool {
	return c.bytesIn|c.bytesOut|c.frames|c.accepted|c.gone|c.hands != 0 || c.refused != [limitCount]uint64{}
}

// closed counts a closed connection by its reason.
func (c *counts) closed(reason error) {
	c.gone++
	var size *FrameSizeError
	switch {
	case errors.Is(reason, ErrIdle):
		c.idle++
	case errors.Is(reason, ErrFrameTimeout):
		c.frame++
	case errors.Is(reason, ErrLoginTimeout), errors.Is(reason, ErrLoginCrowd):
		c.login++
	case errors.Is(reason, ErrShed):
		c.shed++
	case errors.Is(reason, ErrSlowReader), errors.Is(reason, ErrWriteTimeout):
		c.slow++
	case errors.As(reason, &size):
		c.bad++
	}
}

// atomicCounts are a loop's totals, published once a turn.
type atomicCounts struct {
	accepted, noFile, refusedTotal, refusedPerIP, refusedRate atomic.Uint64
	gone, idle, frame, shed, slow, bad                        atomic.Uint64
	login, hands, badHands                                    atomic.Uint64
	frames, bytesIn, bytesOut                                 atomic.Uint64
	copied, starved, turns, emptyTurns                        atomic.Uint64
}

func (a *atomicCounts) add(c *counts) {
	for _, f := range [...]struct {
		total *atomic.Uint64
		n     uint64
	}{
		{&a.frames, c.frames},
		{&a.bytesIn, c.bytesIn},
		{&a.bytesOut, c.bytesOut},
		{&a.turns, c.turns},
		{&a.emptyTurns, c.emptyTurns},
		{&a.copied, c.copied},
		{&a.starved, c.starved},
		{&a.accepted, c.accepted},
		{&a.noFile, c.noFile},
		{&a.refusedTotal, c.refused[LimitTotal]},
		{&a.refusedPerIP, c.refused[LimitPerIP]},
		{&a.refusedRate, c.refused[LimitRate]},
		{&a.gone, c.gone},
		{&a.idle, c.idle},
		{&a.frame, c.frame},
		{&a.shed, c.shed},
		{&a.slow, c.slow},
		{&a.bad, c.bad},
		{&a.login, c.login},
		{&a.hands, c.hands},
		{&a.badHands, c.badHands},
	} {
		if f.n != 0 {
			f.total.Add(f.n)
		}
	}
	*c = counts{}
}

// Stats returns the sums over the loops. Any thread.
func (s *Server) Stats() Stats {
	out := Stats{Conns: s.limits.total(), MemoryUsed: s.memory.used.Load()}
	for _, l := range s.loops {
		a := &l.stats
		out.Accepted += a.accepted.Load()
		out.RefusedTotal += a.refusedTotal.Load()
		out.RefusedPerIP += a.refusedPerIP.Load()
		out.RefusedRate += a.refusedRate.Load()
		out.RefusedNoFile += a.noFile.Load()
		out.Closed += a.gone.Load()
		out.ClosedIdle += a.idle.Load()
		out.ClosedFrame += a.frame.Load()
		out.ClosedShed += a.shed.Load()
		out.ClosedSlow += a.slow.Load()
		out.ClosedBroken += a.bad.Load()
		out.ClosedLogin += a.login.Load()
		out.Handshakes += a.hands.Load()
		out.BadHandshakes += a.badHands.Load()
		out.Frames += a.frames.Load()
		out.BytesIn += a.bytesIn.Load()
		out.BytesOut += a.bytesOut.Load()
		out.Copied += a.copied.Load()
		out.Starved += a.starved.Load()
		out.Turns += a.turns.Load()
		out.EmptyTurns += a.emptyTurns.Load()
		out.Wakeups += l.wakeups.Load()
		l.mu.Lock()
		out.Posts += l.posts
		l.mu.Unlock()
	}
	return out
}
