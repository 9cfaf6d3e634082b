package format

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
)

// TestFormatStaysAsItIs: a version that is put back has to read what the one after it wrote. What this fails for needs a new version or a
// feature bit (docs/internals/storage-format.md), which older versions refuse, and is written only where that is wanted. That old directories stay readable is
// tested by package broker.
func TestFormatStaysAsItIs(t *testing.T) {
	directory, salt := [16]byte{1, 2}, [SaltBytes]byte{3, 4}
	file := make([]byte, BlockSize)
	(&WALFileHeader{DirectoryID: directory, Shard: 1, Generation: 2, FirstLSN: 3, Salt: salt}).Put(file)

	row := Row{
		LogID: 1, Base: 2, HW: 3, Seq: 4, Length: 5, CRC: 6, LeaderEpoch: 7, Pos: 2048, LastDelta: 9, Kind: RecordAppend,
		Flags: rowTransactional | rowControl, MaxTime: 10,
	}
	commit := make([]byte, BlockSize)
	row.Put(commit[CommitHeaderBytes:])
	(&CommitHeader{Generation: 1, LSN: 2, FlushedLSN: 1, FilePos: BlockSize, Size: BlockSize, Rows: 1, PayloadPos: 2048, TrailerPos: 3072}).Seal(commit, &salt)

	x := NewSegmentIndex(100)
	x.Add(100, 0, 5, 100)
	x.Add(200, 5000, 9, 200)
	transacted := someTransaction()
	frame := someEntry().AppendTo(make([]byte, FrameHeadBytes))
	(&FrameHead{Seq: 1, ReplayLSN: 2, NextLogID: 3, LSNFloor: 4, Generation: 5, Length: uint32(len(frame) - FrameHeadBytes), Count: 1}).Put(frame)

	for _, c := range []struct {
		what string
		b    []byte
		want string
	}{
		{"meta", (&Meta{Format: MetaVersion, ClusterID: "c", NodeID: 1, DirectoryID: directory, BootID: "b", Incarnation: 2}).Encode(), "a1a720628c97f10a"},
		{"the header of a WAL file", file, "069e1baa943fc8f6"},
		{"a commit", commit, "fa0ed0811a080faa"},
		{"a checkpoint", slices.Concat((&CheckpointHead{DirectoryID: directory, Shard: 1, Number: 2}).Encode(), frame), "3a6d58cd17ccedab"},
		{"a checkpoint with the end of a transaction", slices.Concat((&CheckpointHead{Features: transacted.Features(), DirectoryID: directory, Shard: 1, Number: 2}).Encode(), transacted.AppendTo(nil)), "874d651104ae1bab"},
		{"the index of a segment", EncodeIndexFile(x, 100, 7), "64737b899155d49f"},
	} {
		if got := fmt.Sprintf("%x", sha256.Sum256(c.b))[:16]; got != c.want {
			t.Errorf("%s is written in another way than it was: %s, not %s", c.what, got, c.want)
		}
	}
}

// TestCommitsCountInOnePlace: written elsewhere by mistake, or left by an earlier use of the file, a whole commit is none.
func TestCommitsCountInOnePlace(t *testing.T) {
	salt, other := [SaltBytes]byte{1}, [SaltBytes]byte{2}
	const pos, generation = 5 * BlockSize, 4
	b := someCommit(9, pos, generation, &salt)
	for _, c := range []struct {
		name       string
		pos        int64
		generation uint64
		salt       *[SaltBytes]byte
		ok         bool
	}{
		{"as written", pos, generation, &salt, true},
		{"at another position", pos + BlockSize, generation, &salt, false},
		{"in another generation", pos, generation + 1, &salt, false},
		{"with another salt", pos, generation, &other, false},
	} {
		h, _ := PeekCommit(b)
		if p := h.CheckHeader(b, c.salt, c.pos, c.generation); (p == CommitOK) != c.ok {
			t.Errorf("%s: the header says %q", c.name, p)
		}
		if _, _, p := ParseTrailer(b, c.salt, c.pos+int64(len(b)), c.generation); (p == CommitOK) != c.ok {
			t.Errorf("%s: the trailer says %q", c.name, p)
		}
	}
}

// One log's entry has all its aborted transactions, however many there are.
func TestAFrameMayHaveAnyLength(t *testing.T) {
	head := make([]byte, FrameHeadBytes)
	(&FrameHead{Length: 1 << 30, Count: 1}).Put(head)
	if h, ok := peekFrame(head); !ok || h.Length != 1<<30 {
		t.Errorf("the head is %+v, and valid: %t", h, ok)
	}
}
