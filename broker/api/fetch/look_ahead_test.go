package fetch

import (
	"testing"
	"time"

	"millrace/broker/request"
)

func TestASlowReadBeginsALookAheadWithinTheResponsesRoom(t *testing.T) {
	w := newWorld(t, 100)
	w.create("t", 20, self)
	d := &diskRead{handler: w.handler}
	for i := range int32(20) {
		w.append(w.set.Get("t", i), 100_000, nil)
		d.parts = append(d.parts, coldPart{coldKey: coldKey{part: w.set.Get("t", i)}, maxBytes: 1 << 20})
	}
	now := time.Unix(1e9, 0)
	w.handler.o.Clock = request.NewClock(func() time.Time { return now })
	w.hold(t)
	o := aheadOf{d: d, active: true}
	o.before(0)
	now = now.Add(slowRead / 2)
	if o.after(0, 100_000, 1<<20); o.ahead != nil {
		t.Fatal("a quick read begins a look-ahead")
	}
	o.before(1)
	now = now.Add(slowRead)
	if o.after(1, 100_000, 250_000); len(w.held) != lookersMax {
		t.Fatalf("a slow read begins %d reads ahead", len(w.held))
	}
	for _, read := range w.held {
		read.run()
	}
	// Three reads fill the response, and each reader then takes one more turn to see that.
	if taken := o.ahead.next.Load() - 2; taken != 3+lookersMax {
		t.Errorf("%d reads were taken", taken)
	}
}
