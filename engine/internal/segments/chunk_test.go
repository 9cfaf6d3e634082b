package segments

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/testkit/testseed"
)

// TestChunkWritesWhatWasAdded holds a chunk against a buffer that everything is copied into.
func TestChunkWritesWhatWasAdded(t *testing.T) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	ring := disk.AlignedAlloc(1 << 20)
	for i := range ring {
		ring[i] = byte(rng.Uint32())
	}
	direct := 0
	for range 300 {
		c := newChunk(64<<10, 600)
		want := append([]byte(nil), ring[:rng.IntN(format.BlockSize)]...)
		c.begin(want)
		var got []byte
		write := func() {
			direct += c.size - c.used
			parts, size := c.blocks()
			before := len(got)
			for _, p := range parts {
				if !disk.SectorParts.Allow(p) {
					t.Fatalf("a part of %d bytes is not of whole sectors", len(p))
				}
				got = append(got, p...)
			}
			if len(got)-before != size || size%format.BlockSize != 0 {
				t.Fatalf("%d bytes in %d of blocks", len(got)-before, size)
			}
			c.next()
		}
		for range rng.IntN(40) {
			n := 1 + rng.IntN(6000)
			at := rng.IntN(len(ring) - n - disk.SectorSize)
			if rng.IntN(3) > 0 {
				at = at&^(disk.SectorSize-1) + len(want)&(disk.SectorSize-1)
			}
			b := ring[at : at+n]
			want = append(want, b...)
			for len(b) > 0 {
				k := min(len(b), c.room())
				c.add(b[:k])
				if b = b[k:]; c.room() == 0 || rng.IntN(8) == 0 {
					write()
				}
			}
		}
		write()
		if rest := c.tail(); len(rest) >= format.BlockSize || !bytes.Equal(slices.Concat(got, rest), want) {
			t.Fatalf("%d bytes written and %d left differ from %d added", len(got), len(rest), len(want))
		}
		c.pad()
		write()
		if pad := got[len(want):]; len(c.tail()) > 0 || len(pad) >= format.BlockSize || bytes.Trim(pad, "\x00") != nil {
			t.Fatalf("the last block has %d bytes behind its data, %d are left", len(pad), len(c.tail()))
		}
	}
	if direct == 0 {
		t.Error("nothing was written from where it lay")
	}
}
