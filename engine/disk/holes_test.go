package disk

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/loopfs"
	"millrace/internal/testkit/must"
)

// A pipe holds the pages that sendfile has given it, as a socket does.
func TestAHoleDoesNotChangeBytesThatAreOnTheirWay(t *testing.T) {
	want := bytes.Repeat([]byte{7}, 4<<20)
	f := must.Get(OS().OpenFile(filepath.Join(t.TempDir(), "file"), os.O_RDWR|os.O_CREATE, FilePerm))
	defer f.Close()
	must.Get(f.WriteAt(want, 0))
	must.OK(t, errors.Join(f.Fdatasync(), f.AdviseDontNeed(0, 0)))
	must.OK(t, ReadAhead(f, 0, int64(len(want)), func() {})) // as large folios, where the kernel has them
	r, w, err := os.Pipe()
	must.OK(t, err)
	defer r.Close()
	const from, length = 1 << 20, 64 << 10
	at := int64(from)
	sent := must.Get(unix.Sendfile(int(w.Fd()), int(f.Fd()), &at, length))
	must.OK(t, w.Close())

	hole := []Range{{from, from + length}}
	err = f.PunchHoles(hole, func() {})
	if errors.Is(err, unix.EOPNOTSUPP) {
		t.Skip("SKIPPED: the temporary folder is not on ext4 or XFS")
	}
	if got := must.Get(io.ReadAll(r)); !bytes.Equal(got, want[:sent]) || !errors.Is(err, ErrInUse) {
		t.Fatalf("%d of %d bytes arrive as they were: %v", bytes.Count(got, []byte{7}), sent, err)
	}
	must.OK(t, f.PunchHoles(hole, func() {}))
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
