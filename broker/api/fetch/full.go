package fetch

import (
	"slices"

	"millrace/broker/protocol/wire"
)

// A full request lists all its partitions. Unless it gets a session, their entries are in fetchRequest.own.

// readAll sets r.own from a full request. If a partition is listed more than once, the last position counts, as in Kafka.
func (r *fetchRequest) readAll(in *wire.FetchReader, names topicNames) {
	f := &r.named
	ascending := true // all in one topic and in ascending order, so none is listed twice
	for in.Next(f) {
		if len(r.own) > PartitionsMax {
			return // Handle refuses the request
		}
		at := positionOf(f, names(f.Topic))
		if n := len(r.own); n > 0 {
			ascending = ascending && r.own[n-1].sameTopic(&at.Place) && r.own[n-1].Partition < at.Partition
		}
		r.own = append(r.own, entry{position: at, marks: &r.ownMarks})
	}
	for in.NextForgotten(f) {
		continue
	}
	// In a small request duplicates do no harm.
	if !ascending && len(r.own) > freePartitions {
		r.own = newestOfEach(r.own)
	}
}

// newestOfEach keeps the last position of each partition.
func newestOfEach(entries []entry) []entry {
	index := make(map[Place]int, len(entries))
	for i := range entries {
		at := entries[i].position
		kept, ok := index[at.Place]
		if !ok {
			kept = len(index)
			index[at.Place] = kept
		}
		entries[kept].position = at
	}
	if len(index) == len(entries) {
		return entries
	}
	return slices.Clone(entries[:len(index)]) // the array of all entries may be a thousand times as large
}

// visitOwn prepares a request without a session. It begins to read where the client's last response ran out of the broker's memory.
// Otherwise a client that lists its partitions in a fixed order might never get the last ones, although its own limits allow that.
func (r *fetchRequest) visitOwn() {
	r.marks, r.parts = &r.ownMarks, slices.Grow(r.parts, len(r.own))
	for i := range r.own {
		if r.addVisit(&r.own[i]); r.client.wasCramped && r.own[i].Place == r.client.leftOut {
			r.start = i
		}
	}
}

// noteLeftOut records where the next request without a session begins to read.
func (r *fetchRequest) noteLeftOut() {
	c := r.client
	c.wasCramped = false
	for n := 0; r.cramped && n < len(r.parts); n++ {
		if p := r.inTurn(n); p.keepsTurn {
			c.leftOut, c.wasCramped = p.Place, true
			return
		}
	}
}

// inTurn returns the partition that is read after n others.
func (r *fetchRequest) inTurn(n int) *visit {
	if n += r.start; n >= len(r.parts) {
		n -= len(r.parts)
	}
	return &r.parts[n]
}

// clearOwn cancels the registrations of r.own, and empties it.
func (r *fetchRequest) clearOwn() {
	for i := range r.own {
		r.own[i].registration.Cancel()
	}
	r.ownMarks = marks{} // no partition uses it any more
	clear(r.own)
	if r.own = r.own[:0]; cap(r.own) > partsKept {
		r.own = nil
	}
}
