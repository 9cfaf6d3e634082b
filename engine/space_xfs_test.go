package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/testkit/loopfs"
	"millrace/internal/testkit/must"
)

// Earlier releases punched short holes without a bound. A move-out needs a new file to undo them.
func TestTheSpareFileGivesAFragmentedXFSInodes(t *testing.T) {
	if testing.Short() {
		t.Skip("it mounts a file system")
	}
	o, root := testOptions(t), loopfs.XFS(t, 320)
	o.Dir, o.FS = filepath.Join(root, "data"), disk.OS()
	mustClose(t, mustOpen(t, o))
	filler := must.Get(disk.OS().OpenFile(loopfs.Fill(t, root, 0), os.O_RDWR, 0))
	var holes []disk.Range
	for at := int64(0); at < 160<<20; at += 32 << 10 {
		holes = append(holes, disk.Range{From: at, To: at + 12<<10})
	}
	must.OK(t, filler.PunchHoles(holes, func() {}))
	must.OK(t, filler.Close())
	loopfs.Fill(t, root, 16<<20) // this takes the long ranges that XFS had held back
	files := 0
	create := func() error { files++; return os.WriteFile(filepath.Join(root, fmt.Sprint(files)), nil, 0o600) }
	for create() == nil {
		if files > 10_000 {
			t.Skip("SKIPPED: this XFS makes inodes of short ranges")
		}
	}
	if free := loopfs.Free(t, root); free < 8<<20 {
		t.Fatalf("only %d bytes are free", free)
	}
	must.OK(t, lendSpare(&o, spareForInodes, func() (err error) {
		for i := 0; i < 100 && err == nil; i++ {
			err = create()
		}
		return err
	}))
	mustClose(t, mustOpen(t, o))
	if info := must.Get(o.FS.Stat(o.path(format.SpareName))); info.Allocated < spareBlocksXFS/4*o.xfsBlockBytes() {
		t.Errorf("the spare file is %+v", info)
	}
}
