package disk

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// ruledFile keeps the last write, and refuses parts as a kernel with the rules demands does. It tells other rules if claims is set.
type ruledFile struct {
	File
	demands, claims PartRules
	refused         int
	got             [][]byte
}

func (f *ruledFile) PartRules() PartRules {
	if f.claims != (PartRules{}) {
		return f.claims
	}
	return f.demands
}

func (f *ruledFile) WritevAt(parts [][]byte, _ int64) error {
	if slices.ContainsFunc(parts, func(p []byte) bool { return !f.demands.Allow(p) }) {
		f.refused++
		return syscall.EINVAL
	}
	f.got = append(f.got[:0], parts...)
	return nil
}

func numberedMemory(n int) []byte {
	mem := AlignedAlloc(n)
	for i := range mem {
		mem[i] = byte(i ^ i>>8 ^ i>>16)
	}
	return mem
}

func TestPartsAreFittedToEveryDisk(t *testing.T) {
	mem, rng := numberedMemory(1<<20), rand.New(rand.NewPCG(1, 2))
	for _, rules := range []PartRules{SectorParts, {SectorSize, Alignment}, {1024, 2048}, BlockParts} {
		f, w := &ruledFile{demands: rules}, new(PartWriter)
		for range 300 {
			var parts [][]byte
			for size := 0; len(parts) < 5 || size%Alignment != 0; size += len(parts[len(parts)-1]) {
				parts = append(parts, mem[rng.IntN(1000)*SectorSize:][:(1+rng.IntN(40))*SectorSize])
			}
			want := slices.Concat(parts...)
			if err := w.Write(f, parts, 0); err != nil || f.refused > 0 || !bytes.Equal(slices.Concat(f.got...), want) {
				t.Fatalf("%+v: %d writes were refused, or the bytes differ (%v)", rules, f.refused, err)
			}
		}
	}
}

func TestLargePartsAreNotCopiedForBlocksOf4096Bytes(t *testing.T) {
	mem := numberedMemory(1 << 20)
	parts := [][]byte{mem[:512], mem[9216:][:785920]}
	f, w := &ruledFile{demands: PartRules{SectorSize, Alignment}}, new(PartWriter)
	write := func() {
		if err := w.Write(f, parts, 0); err != nil {
			t.Fatal(err)
		}
	}
	if n := testing.AllocsPerRun(10, write); n != 0 && !raceEnabled {
		t.Errorf("a write allocates %v times", n)
	}
	if len(f.got) != 2 || len(f.got[0]) != Alignment || &f.got[1][0] != &parts[1][Alignment-512] {
		t.Errorf("more than the first block was copied: %d parts, the first of %d bytes", len(f.got), len(f.got[0]))
	}
}

func TestKernelThatBreaksItsOwnRulesGetsWholeBlocks(t *testing.T) {
	mem := numberedMemory(64 << 10)
	parts := [][]byte{mem[:512], mem[8704:][:7680]}
	f, w := &ruledFile{demands: BlockParts, claims: SectorParts}, new(PartWriter)
	for range 2 {
		if err := w.Write(f, parts, 0); err != nil || !bytes.Equal(slices.Concat(f.got...), slices.Concat(parts...)) {
			t.Fatalf("the bytes differ (%v)", err)
		}
	}
	if f.refused != 1 {
		t.Errorf("%d writes were refused, want only the first", f.refused)
	}
}

func TestRulesFollowBothAlignmentsOfTheKernel(t *testing.T) {
	for _, c := range []struct {
		name           string
		memory, offset uint32
		want           PartRules
	}{
		{"NVMe with blocks of 512 bytes", 4, 512, SectorParts},
		{"NVMe with blocks of 4,096 bytes", 4, 4096, PartRules{SectorSize, Alignment}},
		{"dm-crypt with blocks of 4,096 bytes", 4096, 4096, BlockParts},
		{"memory that is stricter than the blocks", 4096, 512, BlockParts},
		{"no direct I/O for this file", 0, 0, BlockParts},
	} {
		got, err := partRules(&unix.Statx_t{Mask: unix.STATX_DIOALIGN, Dio_mem_align: c.memory, Dio_offset_align: c.offset})
		if got != c.want || err != nil {
			t.Errorf("%s: %+v (%v), want %+v", c.name, got, err, c.want)
		}
	}
	if got, err := partRules(&unix.Statx_t{}); got != BlockParts || err != nil {
		t.Errorf("a kernel that does not tell: %+v (%v)", got, err)
	}
	if _, err := partRules(&unix.Statx_t{Mask: unix.STATX_DIOALIGN, Dio_mem_align: 4, Dio_offset_align: 16384, Dev_major: 259}); err == nil {
		t.Error("blocks of 16 KiB were accepted")
	}
	for read, accepted := range map[uint32]bool{512: true, 16384: false} {
		shared := unix.Statx_t{Mask: unix.STATX_DIOALIGN | unix.STATX_DIO_READ_ALIGN, Dio_mem_align: 4, Dio_offset_align: 16384, Dio_read_offset_align: read, Dev_major: 259}
		if _, err := partRules(&shared); (err == nil) != accepted {
			t.Errorf("a shared file of XFS on a disk with blocks of %d bytes: %v", read, err)
		}
	}
	if got, err := partRules(&unix.Statx_t{Mask: unix.STATX_DIOALIGN, Dio_mem_align: 4096, Dio_offset_align: 128 << 10}); got != BlockParts || err != nil {
		t.Errorf("OpenZFS 2.3, which reports its record size: %+v (%v)", got, err)
	}
}
