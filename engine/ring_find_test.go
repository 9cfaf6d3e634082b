package engine

import "testing"

func TestTailIndexFindsEveryOffset(t *testing.T) {
	const first, records = 3, 3
	var index tailIndex
	for n := range 200 {
		for offset := range first + (n+2)*records {
			if got, want := index.find(int64(offset)), min(offset/records, n)-1; got != want {
				t.Fatalf("offset %d among %d batches: entry %d, want %d", offset, n, got, want)
			}
		}
		index.push(tailEntry{base: int64(first + n*records)})
	}
}
