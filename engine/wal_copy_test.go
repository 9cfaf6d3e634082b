package engine

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// walCopies is a data directory with its WAL elsewhere, and room for copies beside it.
type walCopies struct {
	t                   *testing.T
	root, original, wal string
}

// newWALCopies makes the original, with one record, and stops it cleanly.
func newWALCopies(t *testing.T) *walCopies {
	t.Helper()
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := &walCopies{t: t, root: root, original: filepath.Join(root, "data"), wal: filepath.Join(root, "wal")}
	mustClose(t, c.run(c.original, c.wal, 0))
	return c
}

func (c *walCopies) options(dir string) Options {
	o := testOptions(c.t)
	o.Dir = dir
	return o
}

// run starts a directory as the broker does, checks how many records it has, and appends one more.
func (c *walCopies) run(dir, walDir string, records int64) *Engine {
	c.t.Helper()
	if _, err := offline.PlaceWAL(dir, walDir, 1); err != nil {
		c.t.Fatal(err)
	}
	o := c.options(dir)
	o.manual, o.IO = true, disk.ModePwrite // so that it can be abandoned, and driven from any thread
	e, err := Open(o)
	must.OK(c.t, err)
	if len(e.Logs()) == 0 {
		mustCreate(c.t, e, "t", 1)
	}
	l := e.Logs()[0]
	if l.AppendedEnd() != records || len(e.Recovery().Damage) > 0 {
		c.t.Fatalf("%s has %d records, want %d; damage: %v", dir, l.AppendedEnd(), records, e.Recovery().Damage)
	}
	raw, h := testBatch(1, "a record", 1)
	for appendOne(c.t, l, raw, h); l.AckEnd() == records; {
		e.Step()
	}
	return e
}

// copy copies the original with cp.
func (c *walCopies) copy(flags string) string {
	c.t.Helper()
	to := filepath.Join(c.root, "copy")
	if out, err := exec.CommandContext(c.t.Context(), "cp", flags, c.original, to).CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v", out, err)
	}
	return to
}

// untouched returns a function that checks that the original's WAL folder has not changed since this call.
func (c *walCopies) untouched() func() {
	read := func() map[string]string {
		paths, _ := filepath.Glob(filepath.Join(c.wal, "shard-000", "*"))
		files := make(map[string]string)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			must.OK(c.t, err)
			files[path] = string(text)
		}
		return files
	}
	before := read()
	return func() {
		c.t.Helper()
		if len(before) == 0 || !maps.Equal(before, read()) {
			c.t.Fatal("the original's WAL was changed")
		}
	}
}

// walFlags are the values of --wal-dir with which a copy may be started: none, the same, another, its own directory.
func (c *walCopies) walFlags() []string {
	return []string{"", c.wal, filepath.Join(c.root, "other"), filepath.Join(c.root, "copy")}
}

func (c *walCopies) refused(dir, walDir, words string) {
	c.t.Helper()
	if _, err := offline.PlaceWAL(dir, walDir, 1); err == nil || !strings.Contains(err.Error(), words) {
		c.t.Fatalf("--wal-dir %q: %v, want %q", walDir, err, words)
	}
}

func TestCopyWithALinkLeavesTheOriginalsWALAlone(t *testing.T) {
	c := newWALCopies(t)
	copied := c.copy("-a")
	c.run(c.original, "", 1).Abandon() // the second record is only in the WAL
	check := c.untouched()
	for _, walDir := range c.walFlags() {
		c.refused(copied, walDir, "belongs to the data directory "+c.original)
	}
	report, err := offline.Check(nil, copied)
	if err != nil || report.WALFiles != 0 || !strings.Contains(report.Problems[len(report.Problems)-1].Reason, "belongs to") {
		t.Fatalf("check: %+v, %v", report, err)
	}
	_, err = repairDir(t.Context(), c.options(copied), true)
	must.OK(c.t, err)
	mustClose(t, c.run(copied, c.wal, 1))
	check()
	mustClose(t, c.run(c.original, c.wal, 2))
}

func TestCopyWithItsWALStartsWithAnyWALDir(t *testing.T) {
	for flag := range 4 {
		c := newWALCopies(t)
		c.run(c.original, "", 1).Abandon()
		copied, check := c.copy("-rL"), c.untouched()
		walDir := c.walFlags()[flag]
		c.run(copied, walDir, 2).Abandon()
		if moved, err := offline.PlaceWAL(copied, walDir, 1); err != nil || len(moved) > 0 {
			t.Errorf("--wal-dir %q: the second start moves the WAL to %v: %v", walDir, moved, err)
		}
		mustClose(t, c.run(copied, walDir, 3))
		check()
		mustClose(t, c.run(c.original, c.wal, 2))
	}
}

func TestMovedDirectoryKeepsItsWAL(t *testing.T) {
	c := newWALCopies(t)
	c.run(c.original, "", 1).Abandon()
	moved := c.copy("-a")
	c.refused(moved, "", "rename or remove")
	must.OK(c.t, os.Rename(c.original, c.original+".old"))
	mustClose(t, c.run(moved, "", 2))
	c.refused(c.original+".old", "", "belongs to the data directory "+moved)
}

func TestRestoredDirectoryNeedsTheWALOfItsBackup(t *testing.T) {
	c := newWALCopies(t)
	backup := c.copy("-a")
	must.OK(c.t, os.CopyFS(c.wal+".backup", os.DirFS(c.wal)))
	mustClose(t, c.run(c.original, "", 1))
	must.OK(c.t, os.RemoveAll(c.original))
	must.OK(c.t, os.Rename(backup, c.original))
	c.refused(c.original, c.wal, "after this copy of the data directory was made")
	must.OK(c.t, os.RemoveAll(c.wal))
	must.OK(c.t, os.Rename(c.wal+".backup", c.wal))
	mustClose(t, c.run(c.original, c.wal, 1))
}

// TestLostMetaDoesNotCostTheWAL: the meta file that a repair writes must not make the directory look like an old copy.
func TestLostMetaDoesNotCostTheWAL(t *testing.T) {
	c := newWALCopies(t)
	c.run(c.original, "", 1).Abandon()
	must.OK(c.t, os.Remove(filepath.Join(c.original, format.MetaName)))
	_, err := repairDir(t.Context(), c.options(c.original), true)
	must.OK(c.t, err)
	mustClose(t, c.run(c.original, c.wal, 2))
}

// TestLinkOfAnInterruptedMoveInACopyDeletesNothing: the original has completed the move since the copy was made.
func TestLinkOfAnInterruptedMoveInACopyDeletesNothing(t *testing.T) {
	c := newWALCopies(t)
	link, check := filepath.Join(c.copy("-a"), "shard-000", format.WALFolder), c.untouched()
	must.OK(c.t, os.Rename(link, link+".next"))
	_, err := offline.PlaceWAL(filepath.Join(c.root, "copy"), "", 1)
	must.OK(c.t, err)
	check()
}

// TestCopyLeavesAWALWithAnEmptyMarkAlone: version 0.2.0 does not name the owner of a WAL folder.
func TestCopyLeavesAWALWithAnEmptyMarkAlone(t *testing.T) {
	for flag := range 5 {
		c := newWALCopies(t)
		mark := filepath.Join(c.wal, "shard-000", format.WALMark)
		must.OK(c.t, os.Truncate(mark, 0))
		var st unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, mark, 0, unix.STATX_BTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
			t.Skip("SKIPPED: the filesystem does not record when a file was created")
		}
		copied, check := c.copy("-a"), c.untouched()
		// Creation times are as coarse as the kernel's tick, so the link is made again until it is younger than the mark.
		for link, made := filepath.Join(copied, "shard-000", format.WALFolder), st.Btime; st.Btime == made; {
			must.OK(c.t, os.Remove(link))
			must.OK(c.t, os.Symlink(filepath.Dir(mark), link))
			must.OK(c.t, unix.Statx(unix.AT_FDCWD, link, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &st))
		}
		if flag == 4 {
			must.OK(c.t, os.Remove(filepath.Join(copied, format.MetaName)))
			_, err := repairDir(t.Context(), c.options(copied), true)
			must.OK(c.t, err)
		}
		mustClose(t, c.run(copied, c.walFlags()[flag%4], 1))
		check()
		mustClose(t, c.run(c.original, "", 1))
		if target, err := os.Readlink(filepath.Join(c.original, "shard-000", format.WALFolder)); target != filepath.Dir(mark) {
			t.Errorf("the original's WAL was moved to %q: %v", target, err)
		}
	}
}
