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
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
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

// heldSegments is a file system on which the opening of a segment waits until release is closed.
type heldSegments struct {
	disk.FS
	release chan struct{}
}

func (d heldSegments) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if strings.Contains(name, ".log") {
		<-d.release
	}
	return d.FS.OpenFile(name, flag, perm)
}

func TestFullRingOnAFullDiskDoesNotKeepABrokerFromStopping(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	o.WALBytes = 8 * o.RingBytes
	full, release := o, make(chan struct{})
	full.FS = heldSegments{noSegments{disk.OS(), new(atomic.Bool)}, release}
	e := mustOpen(t, full)
	l := mustCreate(t, e, "t", 1)[0]
	large, _ := testBatch(1, string(make([]byte, 2*o.CommitBytesMax)), 0)
	unstage := must.Get(l.Stage(large))
	for _, size := range []int{50 << 10, 1} {
		eventually.True(t, "the ring is full", func() bool {
			l.s.mu.Lock()
			settled := l.s.commits.idle() && l.s.ring.NumFree() == 0
			l.s.mu.Unlock()
			raw, h := testBatch(1, string(make([]byte, size)), 0)
			_, err := l.Append(AppendRequest{Batch: raw, Header: h})
			return settled && errors.Is(err, ErrBusy)
		})
	}
	close(release)
	stored := l.AppendedEnd()

	e.EndWaits()
	for name, call := range map[string]func() error{
		"a truncation":         func() error { return l.Truncate(1, 1) },
		"a deletion":           func() error { return e.DropLogs([]*Log{l}) },
		"a second large batch": func() error { _, err := l.Stage(large); return err },
	} {
		ended := make(chan error, 1)
		go func() { ended <- call() }()
		eventually.True(t, name+" ends", func() bool { return len(ended) > 0 })
		if err := <-ended; !errors.Is(err, ErrClosed) {
			t.Errorf("%s ended with %v", name, err)
		}
	}
	unstage()
	_ = e.Close(context.Background()) // it may report the full disk
	e = mustOpen(t, o)
	defer mustClose(t, e)
	if end := e.Logs()[0].AppendedEnd(); end != stored {
		t.Errorf("after the next opening the log ends at %d, want %d", end, stored)
	}
}
