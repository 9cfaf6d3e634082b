package recordlog

import (
	"testing"
	"time"

	"millrace/broker/coordinator"
	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

// The record of a classic group has the subscriptions of all its members.
func TestARecordOfAnySizeCanBeRead(t *testing.T) {
	if testing.Short() {
		t.Skip("the record takes a gigabyte of memory")
	}
	const size = 257 << 20
	l := Log{now: time.Now}
	raw := l.build([]coordinator.Record{{Key: []byte("group"), Value: make([]byte, size)}})
	h, got := must.Get(batch.Validate(raw)), 0
	must.OK(t, visitBatch(new(batch.Reader), raw, &h, 0, func(r coordinator.Record, _ int64) { got = len(r.Value) }))
	if got != size {
		t.Errorf("the value has %d bytes, want %d", got, size)
	}
}
