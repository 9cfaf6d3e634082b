package copier

import (
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
)

func TestAStoredBatchWaitsForASlowCopy(t *testing.T) {
	c, p, at := stillCopier(new(strings.Builder))
	var codes []int16
	done := func(o Outcome) { codes = append(codes, o.Code) }
	p.flights = []*flight{{began: at.now, done: done, sent: true, taken: &Outcome{BaseOffset: 10}, takenAt: at.now}, {began: at.now, done: done}}
	if c.expireFlights(p, at.now.Add(time.Minute)); !slices.Equal(codes, []int16{errcode.NotEnoughReplicas}) || !p.flights[0].sent {
		t.Errorf("after a minute: %v", codes)
	}
	if c.expireFlights(p, at.now.Add(time.Hour)); !slices.Equal(codes, []int16{errcode.NotEnoughReplicas, errcode.RequestTimedOut}) {
		t.Errorf("after an hour: %v", codes)
	}
}

func TestABatchIsRecognizedWithEitherTimestampChanged(t *testing.T) {
	sent := batch.Header{ProducerID: batch.NoProducerID, NumRecords: 2, BaseTimestamp: 10, MaxTimestamp: 15}
	for times, want := range map[[2]int64]bool{{15, 15}: true, {10, 12}: true, {11, 16}: false} {
		copied := sent
		if copied.BaseTimestamp, copied.MaxTimestamp = times[0], times[1]; resembles(&copied, &sent) != want {
			t.Errorf("%v: not %t", times, want)
		}
	}
}
