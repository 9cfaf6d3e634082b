package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A large file that is deleted loses its name at once, and its bytes piece by piece when its last reader is done.
func TestErasedFileWaitsForItsReaders(t *testing.T) {
	const size = 3*erasePiece + 1
	name := filepath.Join(testDir(t), "segment")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(name, size); err != nil {
		t.Fatal(err)
	}
	reader, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	watcher, err := os.OpenFile(name, unix.O_PATH, 0) // does not count as open
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = watcher.Close() }()

	e, quit, done := NewEraser(), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		e.Run(quit)
	}()
	defer func() {
		close(quit)
		<-done
		e.Close()
	}()
	if err := e.Remove(OS(), name); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file still has its name: %v", err)
	}
	time.Sleep(3 * eraseRetry)
	if n := sizeOf(t, watcher); n != size {
		t.Errorf("%d of %d bytes are left while somebody reads them", n, size)
	}
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(20 * time.Second); sizeOf(t, watcher) > erasePiece; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d bytes are left although nobody reads them", sizeOf(t, watcher))
		}
	}
}

// Only so many files lose their names before their space: the others stay as they are.
func TestEraserTakesSoManyFiles(t *testing.T) {
	e, dir := NewEraser(), testDir(t)
	defer e.Close()
	for i := range erasing + 1 {
		name := filepath.Join(dir, strconv.Itoa(i))
		if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Truncate(name, erasePiece+1)); err != nil {
			t.Fatal(err)
		}
		err := e.Remove(OS(), name)
		if full := i == erasing; errors.Is(err, ErrErasing) != full || !full && err != nil {
			t.Errorf("file %d: %v", i, err)
		}
		if _, err := os.Stat(name); (err == nil) != (i == erasing) {
			t.Errorf("file %d: %v", i, err)
		}
	}
}

// An operator may keep a sealed segment by a hard link. Deleting ours emptied it.
func TestErasedFileKeepsItsBytesForOtherNames(t *testing.T) {
	e, dir := NewEraser(), testDir(t)
	defer e.Close()
	name, backup := filepath.Join(dir, "segment"), filepath.Join(dir, "backup")
	if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Truncate(name, erasePiece+1), os.Link(name, backup)); err != nil {
		t.Fatal(err)
	}
	if err := e.Remove(OS(), name); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file still has its name: %v", err)
	}
	if len(e.files) > 0 {
		t.Error("the bytes of the backup are going to be freed")
	}
}

func sizeOf(t *testing.T, f *os.File) int64 {
	t.Helper()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}
