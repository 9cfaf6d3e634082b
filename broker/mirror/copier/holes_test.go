package copier

import (
	"testing"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

func TestHolesAreBeforeAndInsideBatches(t *testing.T) {
	for name, c := range map[string]struct {
		raw  []byte
		want [2]int64
	}{
		"next":    {raw: batchAt(12, 4, 0, 1)},
		"gap":     {batchAt(15, 4, 0), [2]int64{12, 15}},
		"thinned": {batchAt(12, 4, 0, 2), [2]int64{12, 15}},
		"emptied": {batch.BuildEmpty(12, 13, 4), [2]int64{12, 13}},
	} {
		var h holes
		if h.follow(12, new(must.Get(batch.ParseHeader(c.raw))), 4); [2]int64{h.first, h.end} != c.want {
			t.Errorf("%s: %d to %d, want %v", name, h.first, h.end, c.want)
		}
	}
}

func TestAHoleThatIsMetDuringAComparisonStaysUnverified(t *testing.T) {
	var h holes
	h.add(2, 4, 7)
	h.add(8, 9, 8)
	if h.compared(4); h.end != 9 || h.sourceEpoch != noEpoch {
		t.Errorf("%+v", h)
	}
	if h.compared(9); h.end != 0 {
		t.Errorf("%+v", h)
	}
}
