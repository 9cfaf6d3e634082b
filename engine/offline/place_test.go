package offline

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// placeFiles makes the folder of a shard with files of the kinds that it has, one of them not of whole blocks.
func placeFiles(t *testing.T, shard string) map[string]string {
	t.Helper()
	files := map[string]string{"wal-000001": strings.Repeat("w", 3*placeBytes), "wal-000002": strings.Repeat("x", 4*format.BlockSize), "checkpoint-00000007": strings.Repeat("c", 5000)}
	if err := os.MkdirAll(shard, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(shard, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// wantFiles looks whether the WAL files are where the shard says, and nowhere else, and the checkpoint in its folder.
func wantFiles(t *testing.T, shard string, files map[string]string) {
	t.Helper()
	wal, err := format.WALDir(disk.OS(), shard)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		dir := shard
		if strings.HasPrefix(name, "wal-") {
			dir = wal
		}
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != text {
			t.Errorf("%s/%s has %d other bytes, want %d: %v", dir, name, len(got), len(text), err)
		}
	}
	want := len(files)
	if wal != shard {
		want = 2 // the checkpoint and the link
	}
	if names, err := os.ReadDir(shard); err != nil || len(names) != want {
		t.Errorf("%s has %v, want %d files: %v", shard, names, want, err)
	}
}

func mustPlace(t *testing.T, dir, walDir string, shards, moved int) {
	t.Helper()
	got, err := PlaceWAL(dir, walDir, shards)
	if err != nil || len(got) != moved {
		t.Fatalf("moved %v, want %d: %v", got, moved, err)
	}
}

func TestLogMovesToAnotherDirectoryAndBack(t *testing.T) {
	dir, away, further := t.TempDir(), filepath.Join(t.TempDir(), "log"), filepath.Join(t.TempDir(), "log")
	shard := filepath.Join(dir, "shard-000")
	files := placeFiles(t, shard)
	mustPlace(t, dir, "", 1, 0)
	for _, step := range []struct {
		to, at string
		moved  int
	}{{away, away, 1}, {away, away, 0}, {"", away, 0}, {further, further, 1}, {dir, "", 1}, {dir, "", 0}, {"", "", 0}} {
		mustPlace(t, dir, step.to, 1, step.moved)
		if got := WALDir(dir); got != step.at {
			t.Errorf("placed in %q: it is in %q, want %q", step.to, got, step.at)
		}
		wantFiles(t, shard, files)
	}
	for _, old := range []string{away, further} {
		if names, err := os.ReadDir(old); err != nil || len(names) > 0 {
			t.Errorf("%s still has %v, %v", old, names, err)
		}
	}
}

// New shards go where the first one is.
func TestNewLogsBeginInTheirDirectory(t *testing.T) {
	dir, away := filepath.Join(t.TempDir(), "data"), t.TempDir()
	mustPlace(t, dir, away, 1, 0)
	mustPlace(t, dir, "", 3, 0)
	for _, shard := range []string{"shard-000", "shard-001", "shard-002"} {
		if target, err := os.Readlink(filepath.Join(dir, shard, "wal")); target != filepath.Join(away, shard) {
			t.Errorf("%s is in %q, %v", shard, target, err)
		}
	}
}

func TestLogIsNotPlacedWhereItCannotBe(t *testing.T) {
	dir, away := t.TempDir(), t.TempDir()
	files := placeFiles(t, filepath.Join(dir, "shard-000"))
	refused := func(words string) {
		t.Helper()
		if _, err := PlaceWAL(dir, away, 1); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%v, want %q", err, words)
		}
	}
	placeFiles(t, filepath.Join(away, "shard-000"))
	refused("has files already")
	wantFiles(t, filepath.Join(dir, "shard-000"), files)
	if err := os.RemoveAll(filepath.Join(away, "shard-000")); err != nil {
		t.Fatal(err)
	}
	lock, err := disk.OS().Lock(filepath.Join(dir, format.LockName))
	if err != nil {
		t.Fatal(err)
	}
	refused("used by another process")
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	mustPlace(t, dir, away, 1, 1)
	if err := os.Rename(away, away+"-unmounted"); err != nil {
		t.Fatal(err)
	}
	refused("is its disk mounted?")
	if err := os.Rename(away+"-unmounted", away); err != nil {
		t.Fatal(err)
	}
	mustPlace(t, dir, "", 1, 0)
	wantFiles(t, filepath.Join(dir, "shard-000"), files)
}

// Whatever step of a move was the last before a crash: the next start has the whole log, in one place.
func TestInterruptedMovesLoseNothing(t *testing.T) {
	for _, back := range []bool{false, true} {
		for step := range 3 {
			dir, away := t.TempDir(), t.TempDir()
			shard := filepath.Join(dir, "shard-000")
			files := placeFiles(t, shard)
			p, to := newPlacement(dir, away, 0, 0), away
			from, copies, before, after := p.shard, p.away, p.next, p.link
			if back {
				mustPlace(t, dir, away, 1, 1)
				from, copies, before, after, to = p.away, p.shard, p.link, p.old, dir
			} else if err := os.Symlink(p.away, p.next); err != nil {
				t.Fatal(err)
			}
			if err := os.MkdirAll(copies, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := format.WriteWALOwner(disk.OS(), p.away, dir, 0); err != nil {
				t.Fatal(err)
			}
			if _, err := copyWAL(from, copies); err != nil {
				t.Fatal(err)
			}
			var err error
			switch step {
			case 0: // the copy is not whole
				err = os.Truncate(filepath.Join(copies, "wal-000001"), 100)
			case 2: // it counts, and the other is left
				err = os.Rename(before, after)
			}
			if err != nil {
				t.Fatal(err)
			}
			if _, err := PlaceWAL(dir, to, 1); err != nil {
				t.Fatalf("back %t, step %d: %v", back, step, err)
			}
			wantFiles(t, shard, files)
			if at := WALDir(dir); (at == "") != back {
				t.Errorf("back %t, step %d: the log is in %q", back, step, at)
			}
			if names, _ := os.ReadDir(away); (len(names) == 0) != back {
				t.Errorf("back %t, step %d: left over: %v", back, step, names)
			}
		}
	}
}
