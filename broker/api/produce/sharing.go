package produce

import (
	"millrace/broker/monitor/clients"
	"millrace/broker/monitor/producers"
	"millrace/broker/replica/admission"
	"millrace/engine"
)

// sharing is a connection's state in the admission.
type sharing struct {
	flow   *admission.Flow
	awaits bool // its first request waits for a turn
	paused bool
}

// regulateTurn pauses a connection that waits once it has enough for its turn. Small requests thus share a turn, and large ones wait in
// the socket instead of the broker's memory.
func (c *Client) regulateTurn() {
	s := &c.sharing
	c.setPause(&s.paused, s.awaits && s.flow.HasTurnReady())
}

// hasTurn reports whether the newest batch may go to a log now. Otherwise the request goes on when its connection has a turn.
func (p *produceRequest) hasTurn(l *engine.Log) bool {
	s := &p.client.sharing
	if p.light || s.flow.Admit(l.Shard(), len(p.part.Records)) {
		return true
	}
	p.trace.Pause(producers.Yielding)
	s.awaits = true
	s.flow.Await(l.Shard(), len(p.part.Records), func() { p.conn.Post((*grantedProduce)(p)) })
	p.client.regulateTurn()
	return false
}

type grantedProduce produceRequest

// Run implements netpoll.Task.
func (p *grantedProduce) Run() {
	c, work := p.client, p.h.clock.Effort(p.payer)
	p.meter.Delayed(clients.HeldBack, c.sharing.flow.Resume())
	c.sharing.awaits = false
	p.job.Resume() // afterwards p may be back in the pool
	c.sharing.flow.Settle()
	c.regulateTurn()
	work.End()
}
