package copier

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits of a pace.
const (
	halvingsMax  = 7  // bulkBytes become 64 KiB
	goodForProbe = 16 // responses with records, after which twice the size is tried
	waitMax      = 10 * time.Second
	// throttleMax is the longest pause of a lane. A source that asks for more delays the next response by the rest.
	throttleMax = 30 * time.Second
)

// pace finds the size of a fetch that a source manages to return. Kafka returns nothing if the size exceeds what is left of a
// quota, or what its tiered storage delivers in time, and the next fetch begins the work anew. The zero value is the full size.
type pace struct{ halvings, good int }

func (p *pace) bytes() int64 { return bulkBytes >> p.halvings }

func (p *pace) failed() { p.halvings, p.good = min(p.halvings+1, halvingsMax), 0 }

func (p *pace) succeeded() {
	if p.good++; p.good >= goodForProbe {
		p.halvings, p.good = max(p.halvings-1, 0), 0
	}
}

// rateLimit is this node's part of a mirror's limit of bytes per second.
type rateLimit struct {
	perSecond float64   // 0 if there is no limit
	paidUntil time.Time // when the bytes fetched so far are within the limit
}

// fetchBytes returns the size of a fetch that keeps the copy smooth.
func (r *rateLimit) fetchBytes() int64 {
	if r.perSecond == 0 {
		return bulkBytes
	}
	return max(int64(r.perSecond/8), 16<<10)
}

// pay counts bytes that have arrived at a time.
func (r *rateLimit) pay(bytes int64, at time.Time) {
	if r.perSecond == 0 {
		return
	}
	if r.paidUntil.Before(at) {
		r.paidUntil = at
	}
	r.paidUntil = r.paidUntil.Add(time.Duration(float64(bytes) / r.perSecond * float64(time.Second)))
}

// slowness is what a partition has learned about a source that shows records and does not return them. It is forgotten when the
// partition has caught up.
type slowness struct {
	pace    pace
	wait    time.Duration // the least wait of its fetches
	starved bool          // the last fetch that had room for its records has got none
}

// starve makes the next fetch of a partition smaller and more patient. Kafka 3.6 and 3.7 give a read of tiered storage the wait
// of the fetch, and later versions a time of their own.
func (p *part) starve() {
	p.slow.pace.failed()
	p.slow.starved, p.far = true, true // the tail lane must not wait for it
	if !p.log.Config().Compact {       // Kafka does not tier these, and a removed tail would hold up the lane for nothing
		p.slow.wait = min(2*max(p.slow.wait, fetchWait), waitMax)
	}
}

// adapt adjusts a lane and its partitions to a response. mu must be held.
func (c *Copier) adapt(l *lane, parts []wanted, resp *kmsg.FetchResponse, at time.Time) {
	if c.throttle(l, resp, at) {
		l.pace.failed()
		return
	}
	l.pace.succeeded()
	room, first := true, true // the limit of a response does not apply before its first batch
	for _, w := range parts {
		switch r := w.result; {
		case r == nil || r.ErrorCode != 0:
		case len(r.RecordBatches) > 0:
			w.slow.pace.succeeded()
			w.slow.starved, l.advancedAt, room = false, at, false
		case room && r.HighWatermark > w.from:
			if w.starve(); first { // Kafka 3 reads only the first tiered partition of a request
				c.turns++
				w.turn, first = c.turns, false
			}
		}
	}
}

// throttle pauses a lane for as long as a response asks (KIP-219). It reports whether the source has withheld the partitions
// for that reason. mu must be held.
func (c *Copier) throttle(l *lane, resp *kmsg.FetchResponse, at time.Time) (withheld bool) {
	if resp.ThrottleMillis <= 0 {
		return false
	}
	l.notBefore = at.Add(min(time.Duration(resp.ThrottleMillis)*time.Millisecond, throttleMax))
	if l.notBefore.After(c.throttledUntil) {
		c.throttledUntil = l.notBefore
	}
	return len(resp.Topics) == 0
}
