package history

import (
	"testing"
	"time"
)

func TestPauseCountsOnlyTheTimeBetweenFaults(t *testing.T) {
	var p pauses
	w := Where{Topic: "t"}
	for _, e := range []Event{
		{At: 1, Kind: Ack, Acks: All}, {At: 3, Kind: Begin}, {At: 50, Kind: End}, {At: 51, Kind: Ack, Acks: One}, {At: 54, Kind: Begin}, {At: 90, Kind: End},
	} {
		e.Where = w
		p.add(&e)
	}
	if got := p.at(w, 91); got != time.Duration(2+4+1) {
		t.Errorf("the pause is %d", got)
	}
	p.add(&Event{At: 92, Kind: Ack, Acks: All, Where: w})
	if got := p.at(w, 93); got != 1 {
		t.Errorf("after an acknowledgement the pause is %d", got)
	}
}
