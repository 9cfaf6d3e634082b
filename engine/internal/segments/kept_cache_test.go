package segments

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

func TestReadsAreDenseWhereMostOfAFileIsWanted(t *testing.T) {
	c, now := newKeptReads(), time.Unix(1, 0)
	files := []keptOpen{{number: 7}}
	for range 100 {
		if c.dense(1, 0.1, files, now) {
			t.Fatal("one log that wants a tenth reads densely")
		}
	}
	for id := uint64(2); id <= 10; id++ {
		if got := c.dense(id, 0.1, files, now); got != (id >= 7) {
			t.Errorf("with %d tenths dense is %v", id, got)
		}
	}
	for ahead, want := range map[uint64]bool{1: true, filesAhead: true, 2*filesAhead + 1: false} {
		if got := c.dense(1, 0.1, []keptOpen{{number: 7 + ahead}}, now); got != want {
			t.Errorf("for a log that is %d files ahead of the others dense is %v", ahead, got)
		}
	}
	if c.dense(1, 0.1, files, now.Add(2*sharesKept)) {
		t.Error("shares are remembered for ever")
	}
}

// deviceReads returns the bytes that f has asked the device for.
func deviceReads(t *testing.T, f func()) int64 {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	count := func() (n int64) {
		text, _ := os.ReadFile("/proc/thread-self/io")
		_, rest, _ := strings.Cut(string(text), "read_bytes:")
		if _, err := fmt.Sscan(rest, &n); err != nil {
			t.Skipf("the kernel does not count a thread's reads: %v", err)
		}
		return n
	}
	before := count()
	f()
	return count() - before
}

func TestTheReadAfterASparseOneIsPrefetched(t *testing.T) {
	r := newRig(t, 8, nil)
	r.keep(400, 16<<10)
	offset := int64(0)
	read := func() {
		spans, info, err := r.lists[0].Read(&Request{Offset: offset, UpTo: math.MaxInt64, MaxBytes: 50 << 10, MayBlock: true}, math.MaxInt64, nil)
		must.OK(t, err)
		r.wantBatches(spans, 0, offset, 3)
		offset = info.NextOffset
	}
	if deviceReads(t, read) == 0 {
		t.Skip("the temporary folder is not on a block device")
	}
	if len(r.kept.reads.next) != 1 {
		t.Fatalf("%d reads are expected", len(r.kept.reads.next))
	}
	next := <-r.kept.reads.next
	if n := deviceReads(t, func() { r.kept.prefetch(&next) }); n < 48<<10 || n > 96<<10 {
		t.Errorf("the prefetch of three batches of 16 KiB has read %d bytes", n)
	}
	if n := deviceReads(t, read); n >= 16<<10 {
		t.Errorf("the next read has still asked the device for %d bytes", n)
	}
}
