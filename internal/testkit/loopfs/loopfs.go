package loopfs

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"millrace/internal/testkit/must"
)

// XFS mounts a new XFS of 300 MiB or more until the test ends, and returns its folder. options are those of mkfs.xfs.
func XFS(t *testing.T, mebibytes int, options ...string) string {
	t.Helper()
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	for _, command := range [][]string{
		{"truncate", "-s", fmt.Sprint(mebibytes, "M"), image},
		append([]string{"mkfs.xfs", "-q", "-m", "reflink=1", image}, options...),
		{"mount", "-o", "loop", image, dir},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Skipf("SKIPPED, no such XFS here: %s: %v: %s", command[0], err, out)
		}
	}
	t.Cleanup(func() { must.OK(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// Free returns the free bytes of the file system of dir.
func Free(t *testing.T, dir string) int64 {
	t.Helper()
	var st syscall.Statfs_t
	must.OK(t, syscall.Statfs(dir, &st))
	return int64(st.Bavail) * st.Bsize
}

// Fill takes all but leave bytes of the file system of dir, as another program would. It grows the file "filler", and returns its path.
func Fill(t *testing.T, dir string, leave int64) string {
	t.Helper()
	f := must.Get(os.OpenFile(filepath.Join(dir, "filler"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))
	defer func() { must.OK(t, f.Close()) }()
	block := make([]byte, 4096)
	for step := int64(64 << 20); step >= int64(len(block)); {
		if Free(t, dir)-step < leave || syscall.Fallocate(int(f.Fd()), 0, must.Get(f.Stat()).Size(), step) != nil {
			step /= 4
		}
	}
	for leave == 0 { // a write gets blocks that fallocate does not
		if _, err := f.Write(block); err != nil {
			break
		}
	}
	return f.Name()
}

// Rerun runs the tests of this binary that match a pattern again, with their temporary folders on an XFS. None may skip itself.
func Rerun(t *testing.T, pattern string) {
	t.Helper()
	dir := XFS(t, 4096)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", pattern, "-test.v")
	cmd.Env = append(os.Environ(), "TMPDIR="+dir, "GOTMPDIR="+dir)
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS")) || bytes.Contains(out, []byte("--- SKIP")) {
		t.Errorf("%v\n%s", err, out)
	}
}
