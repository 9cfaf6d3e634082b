package format

import (
	"bytes"
	"testing"

	"millrace/engine/batch"
)

func FuzzTierPayload(f *testing.F) {
	seed := new(Seed)
	seed.Apply(nil, &batch.Header{BaseOffset: 9, LeaderEpoch: 2, ProducerID: 7})
	f.Add((&TierPayload{Run: 1, Start: 3, Seed: seed}).AppendTo(nil), true)
	f.Add((&TierPayload{Run: 1}).AppendTo(nil), false)
	f.Fuzz(func(t *testing.T, b []byte, seeded bool) {
		row := &Row{Kind: map[bool]RecordType{false: RecordLocalStart, true: RecordSeed}[seeded], Base: 10}
		p, err := ParseTierPayload(row, b)
		if err != nil {
			return
		}
		again, err := ParseTierPayload(row, p.AppendTo(nil))
		if err != nil || !bytes.Equal(again.AppendTo(nil), p.AppendTo(nil)) {
			t.Fatalf("%+v does not survive its encoding: %v", p, err)
		}
	})
}
