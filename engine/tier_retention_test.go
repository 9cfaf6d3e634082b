package engine

import (
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

func TestARecordFromTheFutureKeepsNoLocalCopies(t *testing.T) {
	for _, later := range []int{0, 30} { // batches after it
		r := newKeptRig(t, 1)
		l := r.e.Logs()[0]
		l.SetConfig(LogConfig{SegmentBytes: 8 << 10, Delete: true, Tiered: true, RetentionBytes: -1, RetentionMillis: 60_000, LocalRetentionBytes: -1, LocalRetentionMillis: 60_000})
		b := batch.NewBuilder(0, 0)
		b.Append(r.clock.AddDate(1, 0, 0).UnixMilli(), nil, nil, nil)
		must.OK(t, l.AppendAt(0, b.Build(), 0))
		must.OK(t, history(l, later))
		uploaded(l)
		if r.e.ApplyRetention(); l.LocalStart() != 0 {
			t.Fatalf("a record that has just arrived is dropped: %s", tierSummary(l))
		}
		r.rest(2 * time.Minute)
		if r.e.ApplyRetention(); l.LocalStart() != l.AppendedEnd() || l.LogStartOffset() != 0 {
			t.Errorf("%d batches after it: %s", later, tierSummary(l))
		}
	}
}
