package engine

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/tools/testkit/eventually"
	"millrace/tools/testkit/must"
)

// noSegments is a file system without room for segments.
type noSegments struct {
	disk.FS
	refused *atomic.Bool
}

func (d noSegments) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if strings.Contains(name, ".log") {
		d.refused.Store(true)
		return nil, syscall.ENOSPC
	}
	return d.FS.OpenFile(name, flag, perm)
}

func TestTruncationOnAFullDiskDoesNotKeepABrokerFromStopping(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	full := o
	var refused atomic.Bool
	full.FS = noSegments{disk.OS(), &refused}
	e := mustOpen(t, full)
	l := mustCreate(t, e, "t", 1)[0]
	for offset := range int64(2) {
		raw, h := testBatch(1, string(make([]byte, 100<<10)), offset)
		must.Get(l.Append(AppendRequest{Batch: raw, Header: h}))
	}
	truncated := make(chan error)
	go func() { truncated <- l.Truncate(1, 1) }()
	eventually.True(t, "the truncation waits for a segment", func() bool { return l.AppendedEnd() == 1 && refused.Load() })
	e.EndWaits()
	if err := <-truncated; !errors.Is(err, ErrClosed) {
		t.Errorf("the truncation ended with %v", err)
	}
	_ = e.Close(context.Background()) // it may report the full disk
	e = mustOpen(t, o)
	defer mustClose(t, e)
	if end := e.Logs()[0].AppendedEnd(); end != 1 {
		t.Errorf("after the next opening the log ends at %d", end)
	}
}
