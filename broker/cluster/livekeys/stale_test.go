package livekeys

import (
	"fmt"
	"strings"
	"testing"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

func copyOf(own, source Read, end int64, keysMax int) Copy {
	return Copy{Own: own, Source: source, KeysMax: keysMax, CatchUp: func() (int64, error) { return end, nil }}
}

func TestStale(t *testing.T) {
	const lastHole = 4 // it ends there
	for name, c := range map[string]struct {
		own, source string
		start, want int64
	}{
		"equal":                             {own: "a b . . c", source: "a b . . c", want: None},
		"replaced after the hole":           {own: "a b . . c a", source: ". b . . c a", want: None},
		"tombstone copied, and then purged": {own: "a -a . . c", source: ". . . . c", want: None},
		"tombstone purged here":             {own: ". . . . c", source: "a -a . . c", want: None},
		"compacted here":                    {own: ". a . . c", source: "a a . . c", want: None},
		"missed tombstone":                  {own: "b a . . c", source: "b . . . c", want: 1},
		"tombstone on another replica":      {own: "b a . . c", source: "b a -a . c", want: 1},
		"written again after its deletion":  {own: "b a . . c a", source: "b a -a . c a", want: None},
		"below the source's start":          {own: "a b . . c", source: ". b . . c", start: 1, want: None},
		"aborted records removed":           {own: "a +a ABORT . c", source: "a . . . c", want: None},
		"aborted tombstone removed here":    {own: "a . . . c ABORT", source: "a . . +-a c ABORT", want: None},
		"committed tombstone missed":        {own: "a . . . c COMMIT", source: "a . . +-a c COMMIT", want: 0},
		"replaced by a transaction":         {own: "a . . . c +a COMMIT", source: ". . . . c +a COMMIT", want: None},
		"deleted before an aborted record":  {own: "a . . . c +a ABORT", source: ". . . . c +a ABORT", want: 0},
		"deleted before an open record":     {own: "a . . . c +a", source: ". . . . c +a", want: 0},
		"deleted behind an aborted record":  {own: "a +a ABORT . c", source: ". . . . c", want: 0},
		"marker after the hole":             {own: "+a . . . +a COMMIT", source: ". . . . +a COMMIT", want: None},
		"transaction open at both":          {own: "b . . +a c", source: "b . . +a c", want: None},
		"missed last marker":                {own: "+a . . . a", source: ". . . . a", want: 0},
		"missed abort, and a commit":        {own: "+a . . . +b COMMIT", source: ". . . . +b COMMIT", want: 0},
		"missed commit of a tombstone":      {own: "a +-a . . +b ABORT", source: ". . . . +b ABORT", want: 0},
		"marker on another replica":         {own: "+a . . . +a COMMIT", source: "+a ABORT . . +a COMMIT", want: 0},
		"emptied marker":                    {own: "+a . . EMPTY +a COMMIT", source: ". . . EMPTY +a COMMIT", want: 0},
		"emptied marker after the hole":     {own: "+a . . . EMPTY +a COMMIT", source: ". . . . EMPTY +a COMMIT", want: 0},
		"marker emptied at the source":      {own: "+a ABORT . . c", source: ". EMPTY . . c", want: None},
		"missed marker of an earlier epoch": {own: "+a . . . ++a COMMIT", source: ". . . . ++a COMMIT", want: 0},
	} {
		for _, keysMax := range []int{1, 100} {
			logs := copyOf(logOf(c.own), logOf(c.source), int64(len(strings.Fields(c.own))), keysMax)
			if got := must.Get(logs.Stale(c.start, lastHole)); got != c.want {
				t.Errorf("%s, with room for %d keys: %d, want %d", name, keysMax, got, c.want)
			}
		}
	}
}

// TestStaleComparesEveryKeyInBoundedMemory: each key was written twice, in batches that the source has thinned, and one was deleted.
func TestStaleComparesEveryKeyInBoundedMemory(t *testing.T) {
	const keys, perBatch, keysMax = 1000, 10, 100
	logWithout := func(lacks func(offset int64) bool, reads *int) Read {
		return func(from, _ int64) ([]byte, error) {
			for base := from / perBatch * perBatch; base < 2*keys; base += perBatch {
				b, records := batch.NewBuilder(base, 0), 0
				for at := base; at < base+perBatch; at++ {
					if !lacks(at) {
						b.AppendAt(int32(at-base), 0, fmt.Append(nil, at%keys), []byte("v"), nil)
						records++
					}
				}
				if *reads++; records > 0 {
					return b.Build(), nil
				}
			}
			return nil, nil
		}
	}
	for _, deleted := range []int64{None, 0, 555, keys - 2} {
		var ownReads, sourceReads, rounds int
		skipped := func(at int64) bool { return deleted != None && at == keys+deleted }
		compacted := func(at int64) bool { return skipped(at) || at < keys && at%perBatch != perBatch-1 }
		logs := copyOf(logWithout(skipped, &ownReads), logWithout(compacted, &sourceReads), 2*keys, keysMax)
		logs.CatchUp = func() (int64, error) { rounds++; return 2 * keys, nil }
		if got := must.Get(logs.Stale(0, 2*keys)); got != deleted {
			t.Errorf("found %d, want %d", got, deleted)
		}
		if batches := 2 * keys / perBatch; deleted == None && (rounds != 9 || sourceReads > batches+2*rounds) {
			t.Errorf("%d rounds, and %d reads of the source's %d batches", rounds, sourceReads, batches)
		}
	}
}
