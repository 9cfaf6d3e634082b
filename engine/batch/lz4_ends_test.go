package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"

	"millrace/internal/testkit/must"
)

// lz4Sequence appends literals and a match that repeats the last byte. A match of 0 ends the block.
func lz4Sequence(block, literals []byte, match int) []byte {
	longer := func(n int) {
		if n -= lz4Longer; n >= 0 {
			block = append(append(block, bytes.Repeat([]byte{0xff}, n/0xff)...), byte(n%0xff))
		}
	}
	block = append(block, byte(min(len(literals), lz4Longer)<<4|min(max(match-lz4MatchMin, 0), lz4Longer)))
	longer(len(literals))
	if block = append(block, literals...); match > 0 {
		block = append(block, 1, 0)
		longer(match - lz4MatchMin)
	}
	return block
}

func TestBothRulesForTheEndOfAnLZ4Block(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	literals := func(n int) (b []byte) {
		for range n {
			b = append(b, []byte{0, 1, 2, 0x10, 0x50, 0x60, 0x70, 'a'}[rng.IntN(8)]) // they look like tokens
		}
		return b
	}
	content := make([]byte, 1000)
	for range 20_000 {
		match, last := lz4MatchMin+rng.IntN(20), rng.IntN(10)
		block := lz4Sequence(nil, literals(1+rng.IntN(60)), lz4MatchMin+rng.IntN(300))
		block = lz4Sequence(lz4Sequence(block, literals(rng.IntN(20)), match), literals(last), 0)
		n := must.Get(lz4.UncompressBlock(block, content))
		want := last >= 5 && match+last >= 12
		if lz4EndsWell(block, content[:n]) != want || lz4WalkEndsWell(block) != want {
			t.Fatalf("a match of %d bytes before %d literals: want %v for %x", match, last, want, block)
		}
		lz4WalkEndsWell(block[:rng.IntN(len(block))]) // must not panic
	}
}

func TestOrdinaryLZ4BlocksAreSeldomWalked(t *testing.T) {
	records, walked := eventBatch(None, 256<<10), 0
	block := make([]byte, lz4.CompressBlockBound(4<<10))
	var c lz4.Compressor
	for at := range 1000 {
		content := records[at*101:][:4<<10]
		if !lz4SurelyEndsWell(block[:must.Get(c.CompressBlock(content, block))], content) {
			walked++
		}
	}
	if walked > 20 {
		t.Errorf("%d of 1000 blocks", walked)
	}
}

// TestEveryBlockOfAnLZ4FrameIsChecked covers blocks that are full and blocks that are not, behind the plain header and another one.
func TestEveryBlockOfAnLZ4FrameIsChecked(t *testing.T) {
	record := appendRecord(nil, 0, 0, nil, bytes.Repeat([]byte("a"), 3*streamPiece), nil)
	for _, header := range []string{lz4PlainHeader, lz4Magic + "\x60\x70\x73"} {
		for _, size := range []int{streamPiece, 60_000} {
			for bad := -1; bad < 3; bad++ {
				frame := []byte(header)
				for i, content := range slices.Collect(slices.Chunk(record, size)) {
					block := lz4Sequence(nil, content, 0)
					if i == bad {
						block = lz4Sequence(lz4Sequence(lz4Sequence(nil, content[:40], size-49), nil, 4), content[size-5:], 0)
					} else if len(content) == size {
						block = lz4Sequence(lz4Sequence(nil, content[:40], size-45), content[size-5:], 0)
					}
					frame = append(binary.LittleEndian.AppendUint32(frame, uint32(len(block))), block...)
				}
				_, _, err := inspectPortable(packedBatch(LZ4, 1, append(frame, 0, 0, 0, 0)))
				if bad < 0 && err != nil || bad >= 0 && !errors.Is(err, ErrNotPortable) {
					t.Errorf("header %x, blocks of %d bytes, block %d has a late match: %v", header, size, bad, err)
				}
			}
		}
	}
}
