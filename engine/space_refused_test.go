package engine

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/testkit/eventually"
)

// scantFS is the machine's filesystem, which a test lets run out of inodes or bytes.
type scantFS struct {
	disk.FS
	noInodes, noBytes atomic.Bool
	trials            atomic.Int32
}

func (s *scantFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if flag&os.O_CREATE == 0 || !s.noInodes.Load() {
		return s.FS.OpenFile(name, flag, perm)
	}
	if strings.Contains(name, format.SpareName) {
		s.trials.Add(1)
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOSPC}
}

func (s *scantFS) Statfs(dir string) (free, total int64, err error) {
	if free, total, err = s.FS.Statfs(dir); s.noBytes.Load() {
		free = 0
	}
	return free, total, err
}

func TestADiskThatRefusesFilesBesideFreeBytesIsReportedOnce(t *testing.T) {
	t.Parallel()
	o, scant := testOptions(t), &scantFS{FS: disk.OS()}
	var full, free atomic.Int32
	o.FS, o.Warn = scant, func(text string, _ ...any) {
		if strings.Contains(text, "free space again") {
			free.Add(1)
		} else if strings.Contains(text, "is full") {
			full.Add(1)
		}
	}
	e := mustOpen(t, o)
	defer mustClose(t, e)
	l := mustCreate(t, e, "t", 1)[0]
	scant.noInodes.Store(true)
	raw, h := testBatch(1, string(make([]byte, 64<<10)), 1)
	eventually.True(t, "a refusal", func() bool {
		_, err := l.Append(AppendRequest{Batch: raw, Header: h})
		return errors.Is(err, ErrDiskFull)
	})
	eventually.True(t, "two trials", func() bool { return scant.trials.Load() >= 2 })
	if full.Load() != 1 || free.Load() != 0 || !e.DiskFull() {
		t.Errorf("%d warnings say that the disk is full, and %d that it is not", full.Load(), free.Load())
	}
	scant.noInodes.Store(false)
	eventually.True(t, "room for producers", func() bool { return !e.DiskFull() })
}

// The regular pass would come after five minutes.
func TestAFullDiskStartsRetention(t *testing.T) {
	t.Parallel()
	o, scant := testOptions(t), &scantFS{FS: disk.OS()}
	o.FS, o.Warn = scant, func(string, ...any) {}
	e := mustOpen(t, o)
	defer mustClose(t, e)
	l := mustCreate(t, e, "t", 1)[0]
	l.SetConfig(LogConfig{Delete: true, RetentionBytes: -1, RetentionMillis: 1000})
	raw, h := testBatch(1, "from 1970", 1)
	appendOne(t, l, raw, h)
	awaitEnd(t, l, 1)
	l.SetHighWatermarkHint(1)
	scant.noBytes.Store(true)
	eventually.True(t, "the deletion", func() bool { return l.LogStartOffset() == 1 })
}
