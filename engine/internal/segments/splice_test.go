package segments

import (
	"testing"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

func TestOnlyOtherOffsetsContradictACompactedBatch(t *testing.T) {
	build := func(base int64, value string, deltas ...int32) []byte {
		b := batch.NewBuilder(base, 0)
		for _, delta := range deltas {
			b.AppendAt(delta, 0, nil, []byte(value), nil)
		}
		return b.Build()
	}
	whole, thinned := build(10, "a", 0, 1, 2), build(10, "a", 2)
	for name, c := range map[string]struct {
		own, other []byte
		want       bool
	}{
		"the same":              {whole, whole, false},
		"thinned":               {whole, thinned, false},
		"thinned here":          {thinned, whole, false},
		"rewritten":             {whole, build(10, "b", 0, 1, 2), false},
		"emptied":               {whole, batch.BuildEmpty(10, 13, 0), false},
		"emptied with others":   {whole, batch.BuildEmpty(8, 16, 0), false},
		"emptied here":          {batch.BuildEmpty(10, 16, 0), whole, false},
		"removed":               {whole, build(13, "a", 0), false},
		"removed with the rest": {whole, nil, false},
		"earlier":               {whole, build(8, "a", 0, 1, 2), true},
		"later":                 {whole, build(12, "a", 0, 1, 2), true},
		"shorter":               {whole, build(10, "a", 0, 1), true},
		"longer and thinned":    {whole, build(10, "a", 3), true},
	} {
		source := func(int64, int64) ([]byte, error) { return c.other, nil }
		x := splicing{Splice: &Splice{Sources: []Source{source}, Compacted: true}, r: &Reader{next: 20}}
		if got, doubt := x.contradicted(new(must.Get(batch.ParseHeader(c.own)))); got != c.want {
			t.Errorf("%s: contradicted is %v, with the doubt %v", name, got, doubt)
		}
	}
}
