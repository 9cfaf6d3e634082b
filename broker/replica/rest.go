package replica

import (
	"slices"
	"sync/atomic"
	"time"
)

// restWatch lets ISRChanges skip the partitions at rest, without taking their locks: those whose followers are all in the ISR and
// have all records. The rest of one partition ends with an append. That of all ends with a new image, a change of the led
// partitions, or a call of pokeISR, which follows each loss of a follower's records. Only ISRChanges uses it, except for disturbed.
type restWatch struct {
	disturbed atomic.Bool // the rest of all partitions has ended

	led  []*Partition
	ends []int64 // for each of led: the end of its log if it is at rest, else notAtRest
	// The followers of the partitions at rest had all records at the last pass. These are its time and its progress.Stalls.Clock.
	at    time.Time
	clock time.Duration
}

const notAtRest = -1

// begin starts a pass over the led partitions. at and clock are the times of the last pass.
func (w *restWatch) begin(led []*Partition, at time.Time, clock time.Duration) {
	w.at, w.clock = at, clock
	same := len(led) == len(w.led) && (len(led) == 0 || &led[0] == &w.led[0])
	if disturbed := w.disturbed.Swap(false); same && !disturbed {
		return
	}
	for i := range w.led {
		w.endRest(i)
	}
	if !same {
		w.led, w.ends = led, slices.Repeat([]int64{notAtRest}, len(led))
	}
}

// skips reports whether the partition with an index in led is still at rest.
func (w *restWatch) skips(i int) bool {
	if w.ends[i] == w.led[i].log.AppendedEnd() {
		return true
	}
	w.endRest(i)
	return false
}

// endRest ends the rest of the partition with an index in led, so that it does not count as lag.
func (w *restWatch) endRest(i int) {
	if w.ends[i] == notAtRest {
		return
	}
	w.ends[i] = notAtRest
	p := w.led[i]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == leading {
		p.lead.EndRest(w.at, w.clock)
	}
}
