package history

import (
	"math"
	"slices"
	"time"

	"millrace/internal/testkit/testrecords"
)

// cachedMax is for how long before a crash of all its copies a record of a caching topic may have been acknowledged and still be lost.
const cachedMax = time.Second

// caching holds back the events of topics with write.caching until it is known which records a crash has taken. Without a Crash that is
// after cachedMax, and otherwise at the end. The usual rules then apply to all other records.
type caching struct {
	topics  map[string]bool
	crashes []int64 // numbers of faults
	held    []Event
}

// hold reports whether an event must wait. It checks those that have waited long enough.
func (c *Checker) hold(e *Event) bool {
	h := &c.caching
	for len(h.crashes) == 0 && len(h.held) > 0 && h.held[0].At < e.At-cachedMax {
		c.release(&h.held[0])
		h.held = h.held[1:]
	}
	switch e.Kind {
	case Caching:
		h.topics[e.Text] = true
		return true
	case Crash:
		h.crashes = append(h.crashes, e.Op)
		return true
	case Audit:
		h.held = append(h.held, *e)
	case Send, Ack, Poll, Assign, List, Commit, Fetched, Lost, Final:
		if h.topics[e.Where.Topic] {
			h.held = append(h.held, *e)
			return e.Kind != Send
		}
	}
	return false
}

// release checks an event that was held back.
func (c *Checker) release(e *Event) {
	switch e.Kind {
	case Send: // was not held back, only noted
	case Audit:
		c.audit(e.Client, true)
	default:
		c.check(e)
	}
}

// audit lets a client know of all records of the caching topics, or of the others.
func (c *Checker) audit(client int32, caching bool) {
	for w, p := range c.partitions {
		if c.caching.topics[w.Topic] == caching {
			p.knows(client, int64(len(p.places)))
		}
	}
}

// remains is what the crashes have left of one partition.
type remains struct {
	final map[int64]*Event
	found map[testrecords.ID]bool
	sent  map[testrecords.ID]time.Duration
	// since has, by offset, the first time at which a client knew of a surviving record at that offset or a higher one.
	since []time.Duration
	// misled and groups have the consumers and the groups that have read a lost record. A consumer's value is false once it has gone on.
	misled map[consumer]bool
	groups map[string]bool
}

// claims reports whether an event says that a record is stored for good.
func claims(e *Event) bool { return e.Kind == Poll || e.Kind == Ack && e.Acks != One }

// has reports whether the record of an event has survived. One that its producer has sent again has a newer leader epoch.
func (r *remains) has(e *Event) bool {
	if e.Offset == Implied {
		return r.found[e.ID]
	}
	f := r.final[e.Offset]
	return f != nil && f.ID == e.ID && (e.Kind == Ack || f.Epoch == e.Epoch)
}

func (c *Checker) remains() map[Where]*remains {
	all := map[Where]*remains{}
	for i := range c.caching.held {
		e := &c.caching.held[i]
		r := all[e.Where]
		if r == nil {
			r = &remains{
				final: map[int64]*Event{}, found: map[testrecords.ID]bool{}, sent: map[testrecords.ID]time.Duration{},
				misled: map[consumer]bool{}, groups: map[string]bool{}, since: make([]time.Duration, len(c.partition(e.Where).places)),
			}
			all[e.Where] = r
		}
		switch e.Kind {
		case Send:
			r.sent[e.ID] = e.At
		case Final:
			r.final[e.Offset], r.found[e.ID] = e, true
		}
	}
	for i := range c.caching.held {
		if e := &c.caching.held[i]; claims(e) && e.Offset >= 0 && all[e.Where].has(e) {
			r := all[e.Where]
			for int64(len(r.since)) <= e.Offset {
				r.since = append(r.since, math.MaxInt64)
			}
			r.since[e.Offset] = min(r.since[e.Offset], e.At)
		}
	}
	for _, r := range all {
		for i := len(r.since) - 2; i >= 0; i-- {
			r.since[i] = min(r.since[i], r.since[i+1])
		}
	}
	return all
}

// anyCrash reports whether a fault that has crashed all copies meets a condition.
func (c *Checker) anyCrash(meets func(begin, end time.Duration) bool) bool {
	return slices.ContainsFunc(c.caching.crashes, func(number int64) bool {
		f := c.faults[number]
		return f != nil && f.end >= 0 && meets(f.begin, f.end)
	})
}

// mayBeLost reports whether a crash explains the loss of a record: it was recent then, and nothing after it has survived.
func (c *Checker) mayBeLost(e *Event, r *remains) bool {
	return c.anyCrash(func(begin, end time.Duration) bool {
		tail := e.Offset < 0 || e.Offset >= int64(len(r.since)) || r.since[e.Offset] >= begin
		return tail && e.At >= begin-cachedMax && r.sent[e.ID] <= end
	})
}

// releaseAll checks the remaining events, without those about records that a crash was allowed to take.
func (c *Checker) releaseAll() {
	all := c.remains()
	for i := range c.caching.held {
		e := &c.caching.held[i]
		r, p, client := all[e.Where], c.partition(e.Where), consumer(e.Client)
		_, misled := r.misled[client]
		switch {
		case claims(e) && !r.has(e) && c.mayBeLost(e, r):
			if e.Kind == Ack {
				c.counts.LostCached++
				continue
			}
			r.misled[client] = true
			if group := p.seen[client].group; group != "" {
				r.groups[group] = true
			}
			continue
		case e.Kind == Lost && (misled || r.groups[p.seen[client].group]):
			continue // the report may come after the next records
		case e.Kind == List && c.anyCrash(func(begin, end time.Duration) bool { return e.At >= begin-cachedMax && e.At <= end }):
			known := p.known[e.Client] // the end may be lost
			c.release(e)
			p.known[e.Client] = known
			continue
		case e.Kind == Poll:
			// The client library decides where a consumer goes on whose position or committed offset was lost.
			if at := p.seen[client]; r.misled[client] || r.groups[at.group] && at.free {
				p.seen[client] = position{next: e.Offset, group: at.group}
			}
			if misled {
				r.misled[client] = false
			}
		}
		c.release(e)
	}
	c.caching.held = nil
}
