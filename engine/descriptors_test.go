package engine

import (
	"errors"
	"io/fs"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"millrace/engine/disk"
)

// crowdedFS has no descriptor for those who write, as long as somebody else has them all.
type crowdedFS struct {
	disk.FS
	taken   atomic.Bool
	refused chan struct{}
}

func (c *crowdedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if flag&os.O_RDWR != 0 && c.taken.Load() {
		select {
		case c.refused <- struct{}{}:
		default:
		}
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	return c.FS.OpenFile(name, flag, perm)
}

// Clients can take all descriptors of the process for a while. The log must go on when it gets one again: it was given up, and the
// broker ended.
func TestLogWaitsForDescriptors(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	crowded := &crowdedFS{FS: disk.OS(), refused: make(chan struct{}, 1)}
	o.FS = crowded
	e := mustOpen(t, o)
	l := mustCreate(t, e, "crowded", 1)[0]
	crowded.taken.Store(true)
	raw, h := testBatch(1, string(make([]byte, 64<<10)), 1)
	for waits := false; !waits; {
		if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil && !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
		select {
		case <-crowded.refused:
			waits = true
		default:
		}
	}
	<-crowded.refused // it asked again
	crowded.taken.Store(false)
	if err := e.Failed(); err != nil {
		t.Fatal(err)
	}
	mustClose(t, e)
	if _, err := os.Stat(l.Segments()[0].Path); err != nil {
		t.Error(err)
	}
}
