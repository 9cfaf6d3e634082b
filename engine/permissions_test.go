package engine

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"millrace/internal/testkit/must"
)

func TestOtherUsersCannotReadWhatTheEngineCreates(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	c := newWALCopies(t)
	e := mustOpen(t, c.options(c.original))
	l := e.Logs()[0]
	l.SetConfig(LogConfig{SegmentBytes: 16 << 10, RetentionBytes: -1, RetentionMillis: -1})
	raw, h := testBatch(10, strings.Repeat("v", 1000), 1)
	for range 5 {
		awaitAck(t, l, appendOne(t, l, raw, h).LastOffset+1)
	}
	mustClose(t, e)
	segments, _ := filepath.Glob(filepath.Join(c.original, "logs", "*", "*.log"))
	must.OK(c.t, os.Truncate(segments[0], 4096)) // the repair writes a new segment, and sets this one aside
	_, err := repairDir(t.Context(), c.options(c.original), true)
	must.OK(c.t, err)

	var seen string
	for _, dir := range []string{c.original, c.wal} {
		must.OK(c.t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			must.OK(c.t, err)
			info, err := os.Stat(path)
			must.OK(c.t, err)
			if seen += " " + d.Name(); info.Mode().Perm()&0o027 != 0 {
				t.Errorf("%s has the mode %v", path, info.Mode())
			}
			return nil
		}))
	}
	for _, kind := range []string{".log", ".index", "wal-0", "checkpoint-", "set-aside"} {
		if !strings.Contains(seen, kind) {
			t.Errorf("no %s among%s", kind, seen)
		}
	}
}
