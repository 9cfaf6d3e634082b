package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"millrace/internal/testkit/must"

	"golang.org/x/sys/unix"
)

// coldFile is a file of size bytes of which nothing is in the page cache.
func coldFile(t testing.TB, size int) File {
	t.Helper()
	path := filepath.Join(testDir(t), "segment")
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := OS().OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	if err := f.Fdatasync(); err != nil {
		t.Fatal(err)
	}
	forget(t, f)
	return f
}

func forget(t testing.TB, f File) {
	t.Helper()
	if err := f.AdviseDontNeed(0, 0); err != nil {
		t.Fatal(err)
	}
}

func noTurn() {}

// residentPages counts the pages of a file that are in the page cache.
func residentPages(t testing.TB, f File, size int) (n int) {
	t.Helper()
	mem, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(mem) }()
	pages := make([]byte, AlignUp(size)/4096)
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mem[0])), uintptr(size), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	for _, p := range pages {
		n += int(p & 1)
	}
	return n
}

func TestReadAheadWaitsForTheWholeRange(t *testing.T) {
	const size = 24 << 20
	f := coldFile(t, size)
	if n := residentPages(t, f, size); n > size/4096/2 {
		t.Skipf("SKIPPED, %d pages of a file stay in memory here whatever one asks for", n)
	}
	turns := 0
	read := func() {
		t.Helper()
		if err := ReadAhead(f, 4096, 20<<20, func() { turns++ }); err != nil {
			t.Fatal(err)
		}
	}
	read()
	if n := residentPages(t, f, size); n < (20<<20)/4096-1 {
		t.Errorf("%d pages are resident", n)
	}
	if turns == 0 {
		t.Error("nobody was asked before the device was")
	}
	turns = 0
	if read(); turns != 0 {
		t.Errorf("%d turns for what is in memory", turns)
	}
	forget(t, f)
	for at := int64(0); at < 20<<20; at += HugePage { // as on a kernel that populates no mapping
		Ask(f, at, at+HugePage)
		if err := Await(f, at, at+HugePage); err != nil {
			t.Fatal(err)
		}
	}
	if n := residentPages(t, f, size); n < (20<<20)/4096 {
		t.Errorf("%d pages are resident after reading some bytes of all", n)
	}
	if err := ReadAhead(f, size-4096, size+1, noTurn); !errors.Is(err, io.EOF) {
		t.Errorf("beyond the end: %v", err)
	}
}

// TestReadAheadCompletesAPageThatIsPartlyCached, and counts cached pages without a mapping.
func TestReadAheadCompletesAPageThatIsPartlyCached(t *testing.T) {
	f := coldFile(t, HugePage)
	if err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &unix.Cachestat_t{}, 0); err != nil {
		t.Skip("SKIPPED, no cachestat here: ", err)
	}
	noReadAhead(t, f)
	if err := Await(f, 0, 1); err != nil {
		t.Fatal(err)
	}
	if err := ReadAhead(f, 0, HugePage, noTurn); err != nil {
		t.Fatal(err)
	}
	if n := cachedBytes(f, 0, HugePage); n != HugePage {
		t.Errorf("%d bytes are cached", n)
	}
}

// hugePages counts the huge pages of a file that are in the page cache as such.
func hugePages(t *testing.T, f File, size int) (n int) {
	t.Helper()
	mem, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(mem) }()
	if err := unix.Madvise(mem, unix.MADV_HUGEPAGE); err != nil {
		t.Skip("SKIPPED, no huge pages on this kernel: ", err)
	}
	var sum byte
	for at := 0; at < size; at += 4096 {
		sum += mem[at]
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, own, _ := bytes.Cut(maps, fmt.Appendf(nil, "%x-", uintptr(unsafe.Pointer(&mem[0]))))
	_, own, _ = bytes.Cut(own, []byte("FilePmdMapped:"))
	var kilobytes int
	if _, err := fmt.Sscan(string(own), &kilobytes); err != nil {
		t.Skip("SKIPPED, this kernel does not tell of huge pages: ", err, sum)
	}
	return kilobytes << 10 / HugePage
}

func TestReadAheadTakesHugePages(t *testing.T) {
	const size = 8 << 20
	f := coldFile(t, size)
	for at := int64(0); at < size; at += HugePage {
		if !smallPages || !askHuge(f, at, at+HugePage, false, noTurn) {
			t.Skip("SKIPPED, this kernel reads no huge page at once")
		}
	}
	if hugePages(t, f, size) == 0 {
		t.Skip("SKIPPED, this file system has no huge pages")
	}
	forget(t, f)
	if err := ReadAhead(f, 0, size, noTurn); err != nil {
		t.Fatal(err)
	}
	if n := hugePages(t, f, size); n < size/HugePage/2 { // memory may have no room for one here and there
		t.Errorf("%d of %d pages are huge", n, size/HugePage)
	}
}

func BenchmarkReadAhead(b *testing.B) {
	const size = 64 << 20
	f := coldFile(b, size)
	b.SetBytes(size)
	for b.Loop() {
		b.StopTimer()
		forget(b, f)
		b.StartTimer()
		for at := int64(0); at < size; at += 4 << 20 {
			if err := ReadAhead(f, at, at+4<<20, noTurn); err != nil {
				b.Fatal(err)
			}
		}
	}
}

func TestReadAheadOfAPartTakesItsHugePage(t *testing.T) {
	f := coldFile(t, 2*HugePage)
	if !smallPages || !askHuge(f, 0, HugePage, false, noTurn) {
		t.Skip("SKIPPED, this kernel reads no huge page at once")
	}
	if !askHuge(f, HugePage+64<<10, HugePage+100_000, false, noTurn) {
		t.Error("the range is not in memory")
	}
	if n := cachedBytes(f, HugePage, 2*HugePage); n != 0 && n != HugePage { // 0: the kernel does not tell
		t.Errorf("%d bytes are cached", n)
	}
}

func TestAHugePageThatIsReadAloneFetchesNoSuccessor(t *testing.T) {
	f := coldFile(t, 3*HugePage)
	noReadAhead(t, f)
	if !smallPages || !askHuge(f, 0, HugePage, true, noTurn) || cachedBytes(f, 0, HugePage) == 0 {
		t.Skip("SKIPPED, this kernel reads no huge page at once, or has no cachestat")
	}
	if err := Await(f, 0, HugePage); err != nil {
		t.Fatal(err)
	}
	if n := cachedBytes(f, HugePage, 3*HugePage); n >= HugePage {
		t.Errorf("the kernel reads %d bytes that nobody has asked for", n)
	}
}

func TestTheMissingPartOfARangeEndsBeforeItsCachedPages(t *testing.T) {
	page := int64(pageBytes)
	f := coldFile(t, int(8*page))
	if residentPages(t, f, int(8*page)) > 0 {
		t.Skip("SKIPPED: this file system keeps its pages")
	}
	noReadAhead(t, f)
	if _, err := f.ReadAt(make([]byte, 2*page), 6*page); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ from, to, want int64 }{{0, 8 * page, 6 * page}, {page, 3*page + 9, 3*page + 9}, {6 * page, 8 * page, 6 * page}} {
		if end := missingEnd(f, c.from, c.to); end != c.want {
			t.Errorf("%+v: it ends at %d", c, end)
		}
	}
}

// noReadAhead makes the kernel read only the pages of f that a call needs.
func noReadAhead(t *testing.T, f File) {
	must.OK(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM))
}
