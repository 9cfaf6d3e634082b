package produce

import (
	"slices"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
)

const (
	// LeastCredit is the usual Options.LeastCredit.
	LeastCredit = 256 << 10
	// creditTime is the time for which acknowledged bytes count as credit, and so the backlog that a producer can cause.
	// A second large request passes only while responses take less than half of it, which must hold on slow disks too.
	creditTime = time.Second
)

// credit limits the bytes of acks=all that the broker has read from a connection and that have no response yet. It follows the rate at which
// the replicas store that connection's records, so a producer that is too fast waits in its socket, and not in the log with a running timeout.
// Each round trip doubles the credit of a producer that uses it up.
//
// A request that has been read never waits for credit, because its frame would take memory that all topics share. It is charged
// on arrival, so that the pause begins before the next request is read, even if this one goes to the checkers first.
//
// Invariant: the connection is paused only while used is above 0, so the end of an earlier request always follows and resumes it.
type credit struct {
	used   int64
	newest int64         // size of the newest request, which the next one is taken to have too
	earned int64         // acknowledged bytes, which decay over creditTime
	at     time.Duration // of the last decay
	paused bool
}

func (c *credit) decay(now time.Duration) {
	passed := min(now-c.at, creditTime).Microseconds()
	if passed > 0 {
		c.earned, c.at = c.earned-c.earned*passed/creditTime.Microseconds(), now
	}
}

// charge counts a request that has arrived.
func (c *credit) charge(bytes int64, now time.Duration) {
	c.decay(now)
	c.used, c.newest = c.used+bytes, bytes
}

// repay ends the charge of a request. Only an acknowledgement earns credit, or timeouts would let their own retries in.
func (c *credit) repay(bytes int64, acknowledged bool) {
	if c.used -= bytes; acknowledged {
		c.earned += bytes
	}
}

// regulateCredit pauses the connection while its credit has no room for another request. One request always fits.
func (c *Client) regulateCredit(least int64) {
	k := &c.credit
	c.setPause(&k.paused, k.used > 0 && k.used+k.newest > least+k.earned)
}

// beginTimeout begins the timeout of a charged request that is about to append, so that no wait before the append counts.
func (p *produceRequest) beginTimeout() {
	if p.wait.AtOnce {
		return
	}
	now := p.client.arrival
	if now == 0 {
		now = p.h.clock.Elapsed()
	}
	p.wait.Deadline = int64(now + p.wait.Timeout)
}

// repayCredit ends the charge of a finished request, and resumes the connection if that leaves room.
func (p *produceRequest) repayCredit() {
	c := &p.client.credit
	if c.paused {
		c.decay(p.h.clock.Elapsed()) // the time of the pause must not count against the bytes that are earned now
	}
	c.repay(int64(p.bytes), !p.broken && !slices.ContainsFunc(p.results, func(r wire.ProduceResult) bool { return r.ErrorCode != errcode.None }))
	if c.paused {
		p.client.regulateCredit(p.h.leastCredit)
	}
}
