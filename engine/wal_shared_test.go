package engine

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"millrace/engine/disk"
	"millrace/internal/testkit/loopfs"
	"millrace/internal/testkit/must"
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

func TestACopiedDirectoryOpensOnAFullXFS(t *testing.T) {
	if testing.Short() {
		t.Skip("it mounts a file system")
	}
	o := testOptions(t)
	o.Dir = filepath.Join(loopfs.XFS(t, 320), "data")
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
	loopfs.Fill(t, filepath.Dir(o.Dir), 0)
	mustClose(t, mustOpen(t, o))
}

// XFS asks for writes of whole blocks in a file that has been shared, also when the copy is gone.
func TestACopiedDirectoryOpensOnAnXFSWithLargeBlocks(t *testing.T) {
	if testing.Short() {
		t.Skip("it mounts a file system")
	}
	o := testOptions(t)
	o.Dir = filepath.Join(loopfs.XFS(t, 512, "-b", "size=16384"), "data")
	e := mustOpen(t, o)
	mustCreate(t, e, "t", 1)
	mustClose(t, e)
	for _, copyStays := range []bool{false, true} {
		must.OK(t, exec.Command("cp", "-a", "--reflink=always", o.Dir, o.Dir+".copy").Run())
		if !copyStays {
			must.OK(t, os.RemoveAll(o.Dir+".copy"))
		}
		e = mustOpen(t, o)
		if mustCreate(t, e, fmt.Sprint(copyStays), 1); disk.MarkedShared(e.shards[0].wal.Current().Disk()) {
			t.Errorf("commits pass through the page cache; the copy stays: %t", copyStays)
		}
		mustClose(t, e)
	}
}
