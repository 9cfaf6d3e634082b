package produce

import (
	"slices"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/wire"
	"millrace/engine/disabledrules"
)

const (
	// LeastCredit is the usual Options.LeastCredit.
	LeastCredit = 256 << 10
	// creditTime is the time for which acknowledged bytes count as credit, and so the backlog that a producer can cause.
	// A second large request passes only while responses take less than half of it, which must hold on slow disks too.
	creditTime = time.Second
)

// credit limits the bytes of acks=all that a connection has appended and that have no response yet. It follows the rate at which the
// replicas store that connection's records, so a producer that is too fast waits in its socket, and not in the log with a running timeout.
// Each round trip doubles the credit of a producer that uses it up.
//
// Invariant: a request waits only while used is above 0, so the response to an earlier request always follows and wakes it.
type credit struct {
	used   int64
	earned int64         // acknowledged bytes, which decay over creditTime
	at     time.Duration // of the last decay
	waiter *produceRequest
}

func (c *credit) decay(now time.Duration) {
	passed := min(now-c.at, creditTime).Microseconds()
	if passed > 0 {
		c.earned, c.at = c.earned-c.earned*passed/creditTime.Microseconds(), now
	}
}

// take charges a request and reports true if it fits. One request always fits.
func (c *credit) take(bytes, least int64, now time.Duration) bool {
	if c.decay(now); c.used > 0 && c.used+bytes > least+c.earned && !disabledrules.AppendWithoutCredit {
		return false
	}
	c.used += bytes
	return true
}

// repay ends the charge of a request. Only an acknowledgement earns credit, or timeouts would let their own retries in.
func (c *credit) repay(bytes int64, acknowledged bool) {
	if c.used -= bytes; acknowledged {
		c.earned += bytes
	}
}

// mayReplicate reports whether a request with acks=all may append now, and begins its timeout, so that no wait before the append counts.
// Otherwise the request is parked until an earlier one has its response, or it is broken: a client that has given up on
// its connection sends the records again.
func (p *produceRequest) mayReplicate() bool {
	c, now := &p.client.credit, p.client.arrival
	if now == 0 {
		now = p.h.clock.Elapsed()
	}
	switch {
	case p.charged:
	case p.frame.Abandoned():
		p.broken = true
		return false
	case c.take(int64(p.bytes), p.h.leastCredit, now):
		p.charged = true
	default:
		p.park()
		c.waiter = p
		return false
	}
	if !p.wait.AtOnce {
		p.wait.Deadline = int64(now + p.wait.Timeout)
	}
	return true
}

// repayCredit ends the charge of a finished request, and lets the next one try again.
func (p *produceRequest) repayCredit() {
	c := &p.client.credit
	if w := c.waiter; w != nil {
		c.decay(p.h.clock.Elapsed()) // the time of the wait must not count against the bytes that are earned now
		c.waiter = nil
		w.resume()
	}
	c.repay(int64(p.bytes), !p.broken && !slices.ContainsFunc(p.results, func(r wire.ProduceResult) bool { return r.ErrorCode != errcode.None }))
}
