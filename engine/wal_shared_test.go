package engine

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/tools/testkit/must"
)

func TestAnOpeningWarnsOfACopyOfHardLinks(t *testing.T) {
	o := testOptions(t)
	var warnings atomic.Int32
	o.Warn = func(text string, args ...any) {
		if strings.Contains(fmt.Sprintf(text, args...), "cp -al") {
			warnings.Add(1)
		}
	}
	mustClose(t, mustOpen(t, o))
	must.OK(t, exec.Command("cp", "-al", o.Dir, filepath.Join(t.TempDir(), "copy")).Run())
	if mustClose(t, mustOpen(t, o)); warnings.Load() != 1 {
		t.Errorf("%d warnings", warnings.Load())
	}
}

// mountXFS returns the folder of a new XFS, which needs root.
func mountXFS(t *testing.T) string {
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	for _, command := range [][]string{{"truncate", "-s", "320M", image}, {"mkfs.xfs", "-m", "reflink=1", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Skipf("SKIPPED, no XFS here: %s: %v: %s", command[0], err, out)
		}
	}
	t.Cleanup(func() { must.OK(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

func TestACopiedDirectoryOpensOnAFullXFS(t *testing.T) {
	o := testOptions(t)
	o.Dir = filepath.Join(mountXFS(t), "data")
	e := mustOpen(t, o)
	mustCreate(t, e, "t", 1)
	mustClose(t, e)
	shared := func() (bytes int64) {
		for _, path := range must.Get(filepath.Glob(e.shards[0].walPath("wal-*"))) {
			f := must.Get(disk.OS().OpenFile(path, os.O_RDONLY, 0))
			bytes += disk.SharedBytes(f)
			must.OK(t, f.Close())
		}
		return bytes
	}
	must.OK(t, exec.Command("cp", "-a", "--reflink=always", o.Dir, o.Dir+".copy").Run())
	before := shared()
	if mustClose(t, mustOpen(t, o)); before == 0 || shared() != 0 {
		t.Errorf("%d of %d bytes are still shared", shared(), before)
	}
	filler := must.Get(disk.OS().OpenFile(o.Dir+".filler", os.O_RDWR|os.O_CREATE, disk.FilePerm))
	for at, step := int64(0), int64(16<<20); step >= disk.Alignment; {
		if filler.Fallocate(at, step, false) == nil {
			at += step
		} else {
			step /= 2
		}
	}
	must.OK(t, filler.Close())
	mustClose(t, mustOpen(t, o))
}
