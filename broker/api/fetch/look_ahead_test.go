package fetch

import (
	"slices"
	"testing"
	"time"

	"millrace/broker/replica"
	"millrace/broker/request"
)

// plannedAfterFirst returns a request at some positions, of which the first has been read.
func (w *world) plannedAfterFirst(positions []position) *fetchRequest {
	r := &fetchRequest{handler: w.handler, terms: terms{version: 12, access: Access{Rules: w.rules}}}
	for _, at := range positions {
		r.parts = append(r.parts, visit{entry: &entry{position: at}})
	}
	r.parts[0].may = request.PermissionGranted
	return r
}

func TestOnlyAllowedPartitionsWithRecordsAreLookedAt(t *testing.T) {
	w := newWorld(t, 100)
	w.create("t", 5, self)
	w.create("u", 1, self)
	for _, p := range []*replica.Partition{w.set.Get("t", 1), w.set.Get("t", 3), w.set.Get("t", 4), w.set.Get("u", 0)} {
		w.append(p, 100, nil)
	}
	r := w.plannedAfterFirst(append(starts(6), position{Place: Place{Topic: "u"}}))
	r.parts[4].offset = 1
	for may, want := range map[request.Permission][]int{
		request.PermissionUnknown: {1, 3}, request.PermissionDenied: {1, 3}, request.PermissionGranted: {1, 3, 6},
	} {
		r.parts[6].may = may
		var turns []int
		for _, p := range r.readsAfter(0) {
			turns = append(turns, p.turn)
		}
		if !slices.Equal(turns, want) {
			t.Errorf("with permission %d for the other topic the turns are %v, want %v", may, turns, want)
		}
	}
}

func TestASlowReadBeginsALookAheadWithinTheResponsesRoom(t *testing.T) {
	w := newWorld(t, 100)
	w.create("t", 20, self)
	for i := range int32(20) {
		w.append(w.set.Get("t", i), 100_000, nil)
	}
	now, workers := time.Unix(1e9, 0), request.NewWorkers(t.Context(), 1)
	w.handler.o.Clock, w.handler.o.Workers = request.NewClock(func() time.Time { return now }), workers
	o := aheadOf{r: w.plannedAfterFirst(starts(20)), active: true}
	o.before(0)
	now = now.Add(slowRead / 2)
	if o.after(0, 100_000, 1<<20); o.ahead != nil {
		t.Fatal("a quick read begins a look-ahead")
	}
	o.r.parts[1].may = request.PermissionGranted
	o.before(1)
	now = now.Add(slowRead)
	if o.after(1, 100_000, 250_000); o.ahead == nil {
		t.Fatal("a slow read begins no look-ahead")
	}
	workers.Wait()
	// Three reads fill the response, and each worker then takes one more turn to see that.
	if taken, busy := o.ahead.next.Load(), w.handler.lookers.Load(); taken != 3+lookersMax || busy != 0 {
		t.Errorf("%d reads were taken, and %d workers count as busy", taken, busy)
	}
}
