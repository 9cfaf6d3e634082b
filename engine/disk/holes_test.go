package disk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/loopfs"
	"millrace/internal/testkit/must"
)

func TestAHoleTakesOnlyWholeBlocksOfItsRange(t *testing.T) {
	want := bytes.Repeat([]byte{7}, 4<<20)
	f := must.Get(OS().OpenFile(filepath.Join(t.TempDir(), "file"), os.O_RDWR|os.O_CREATE, FilePerm))
	defer f.Close()
	must.Get(f.WriteAt(want, 0))
	must.OK(t, errors.Join(f.Fdatasync(), f.AdviseDontNeed(0, 0)))
	must.OK(t, ReadAhead(f, 0, int64(len(want)), func() {})) // as large folios, where the kernel has them
	const from, length = 1 << 20, 64 << 10
	err := f.PunchHoles([]Range{{from - 100, from + length + 100}}, func() {})
	if errors.Is(err, unix.EOPNOTSUPP) {
		t.Skip("SKIPPED: the temporary folder is not on ext4 or XFS")
	}
	must.OK(t, err)
	clear(want[from : from+length])
	got := make([]byte, len(want))
	if must.Get(f.ReadAt(got, 0)); !bytes.Equal(got, want) {
		t.Error("the file does not have this one hole")
	}
}

func TestHolesOnXFS(t *testing.T) {
	if testing.Short() {
		t.Skip("it mounts a file system")
	}
	loopfs.Rerun(t, "^TestAHole")
}
