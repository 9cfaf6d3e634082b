package engine

import (
	"slices"
	"testing"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

// TestKeysOfABatchCountAsAWhole: a batch whose last record cannot be read replaces no record, however many keys come before.
func TestKeysOfABatchCountAsAWhole(t *testing.T) {
	for _, records := range []int{3, 20_000} {
		for _, readable := range []bool{true, false} {
			s := newCompactionSim(t, 1)
			b := batch.NewBuilder(0, 0)
			b.SetCodec(batch.Zstd)
			for range records {
				b.Append(0, []byte("a"), []byte("new"), nil)
			}
			raw, want := b.Build(), []int64{1}
			if !readable {
				raw[26]++ // last offset delta
				raw[60]++ // number of records
				batch.SetMaxTimestamp(raw, 5)
				want = []int64{0, 1}
			}
			s.fill([][]byte{one(0, "a", "old")})
			h := must.Get(batch.Validate(raw))
			must.Get(s.l.Append(AppendRequest{Batch: raw, Header: h}))
			s.fill(nil, [][]byte{one(0, "z", "1")})
			s.e.Compact()
			if got := s.recordsBelow(h.NextOffset() + 1); !slices.Equal(got, want) {
				t.Errorf("%d records, readable is %v: the batches at %v have records, want %v", records, readable, got, want)
			}
		}
	}
}
