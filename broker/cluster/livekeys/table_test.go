package livekeys

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

// logOf has one word for each offset: "a" is a value of that key, "-a" its tombstone, "+a" a value in a transaction, and "." a gap.
// "+-a" is a tombstone in a transaction, "++a" a value in one of the producer's next epoch, and EMPTY a marker that compaction has emptied.
func logOf(text string) Read {
	words := strings.Fields(text)
	return func(from, to int64) ([]byte, error) {
		for at := from; at < min(to, int64(len(words))); at++ {
			b, key, value := batch.NewBuilder(at, 0), []byte(strings.TrimLeft(words[at], "+-")), []byte("v")
			switch words[at][0] {
			case '.':
				continue
			case 'C':
				return batch.BuildMarker(at, 0, 7, 0, 0, batch.Commit, 0), nil
			case 'A':
				return batch.BuildMarker(at, 0, 7, 0, 0, batch.Abort, 0), nil
			case 'E':
				return emptied(batch.BuildMarker(at, 0, 7, 0, 0, batch.Abort, 0)), nil
			case '+':
				b.SetProducer(7, int16(strings.Count(words[at], "+")-1), 0)
				b.SetTransactional()
			}
			if strings.Contains(words[at], "-") {
				value = nil
			}
			b.Append(0, key, value, nil)
			return b.Build(), nil
		}
		return nil, nil
	}
}

// emptied returns the header of a batch, without its records.
func emptied(b []byte) []byte {
	const lengthAt, crcAt, countAt = 8, 17, 57
	b = b[:batch.HeaderSize]
	binary.BigEndian.PutUint32(b[lengthAt:], batch.HeaderSize-lengthAt-4)
	binary.BigEndian.PutUint32(b[countAt:], 0)
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func TestDifferences(t *testing.T) {
	const committed = 4
	for name, c := range map[string]struct {
		own, other string
		start      int64
		want       [][2]int64
	}{
		"compacted in one":             {own: "a b a b", other: ". . a b"},
		"tombstone removed in one":     {own: "a -a b c", other: ". . b c"},
		"aborted records removed":      {own: "a +a ABORT c", other: "a . . c"},
		"replaced by a transaction":    {own: "a +a COMMIT c", other: ". +a COMMIT c"},
		"later record before a commit": {own: "+a a COMMIT c", other: ". a . c"},
		"replaced above the offset":    {own: "a b c d a", other: ". b c d a"},
		"marker above the offset":      {own: "a b c +a COMMIT", other: ". b c +a COMMIT"},
		"deleted in one":               {own: "a b c d", other: ". b c d", start: 1},
		"missing key":                  {own: "a b c d", other: "a . c d", want: [][2]int64{{1, None}}},
		"missed tombstone":             {own: ". . c d", other: "a . c d", want: [][2]int64{{None, 0}}},
		"older value":                  {own: "a a c d", other: "a . c d", want: [][2]int64{{1, 0}}},
		"missed abort":                 {own: ". . +b COMMIT", other: "+a . +b COMMIT", want: [][2]int64{{None, 0}}},
		"lost to an aborted record":    {own: "a +a ABORT c", other: ". +a ABORT c", want: [][2]int64{{0, None}}},
	} {
		table := New(maphash.MakeSeed(), 100)
		must.OK(t, table.Add(0, logOf(c.own), 0, committed))
		must.OK(t, table.Add(1, logOf(c.other), 0, committed))
		must.OK(t, table.Exclude(logOf(c.own), committed, 100))
		if got := slices.Collect(maps.Values(table.Differences(c.start))); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestManyKeysAreComparedInPart(t *testing.T) {
	const keys, room = 4000, 400
	for _, prefix := range []string{"", "+"} {
		var all, half strings.Builder
		for i := range keys {
			fmt.Fprintf(&all, "%sk%d ", prefix, i)
			half.WriteString([]string{fmt.Sprintf("%sk%d ", prefix, i), ". "}[i%2])
		}
		for other, differs := range map[string]bool{all.String(): false, half.String(): true} {
			table := New(maphash.MakeSeed(), room)
			must.OK(t, table.Add(0, logOf(other+"COMMIT"), 0, keys+1))
			must.OK(t, table.Add(1, logOf(all.String()+"COMMIT"), 0, keys+1))
			if found := len(table.Differences(0)); found > 0 != differs || len(table.keys) > room || table.Share() < 2 {
				t.Errorf("%d of %d keys differ, which are one of %d", found, len(table.keys), table.Share())
			}
		}
	}
}

func TestBatchesThatDoNotAdvanceAreRefused(t *testing.T) {
	stuck := func(int64, int64) ([]byte, error) { return logOf("a")(0, 1) }
	if err := New(maphash.MakeSeed(), 10).Add(0, stuck, 0, 2); err == nil {
		t.Error("the same batch is taken twice")
	}
}
