package batch

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestStampGivesTheCRCOfTheWholeBatch(t *testing.T) {
	noise := make([]byte, 1<<24+77)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, size := range []int{0, 100, stampRereadMax - 80, stampRereadMax, stampRereadMax + 1, 1<<16 - 12, 1<<20 - 13, len(noise)} {
		b := NewBuilder(0, 0)
		b.Append(5, nil, noise[:size], nil)
		raw := b.Build()
		want := bytes.Clone(raw)
		for _, millis := range []int64{1_700_000_000_000, 1_700_000_000_000, 1} {
			h, _ := ParseHeader(raw)
			h.Stamp(raw, millis)
			SetLogAppendTime(want, millis)
			if parsed, err := Validate(raw); err != nil || parsed != h || !bytes.Equal(raw, want) {
				t.Fatalf("a value of %d bytes at %d: header %+v, in the batch %+v: %v", size, millis, h, parsed, err)
			}
		}
	}
}
