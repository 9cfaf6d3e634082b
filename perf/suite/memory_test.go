package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAFileWithTwoNamesCountsOnce(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "1")
	if err := errors.Join(os.WriteFile(file, make([]byte, 1000), 0o600), os.Link(file, filepath.Join(dir, "wal-1.kept"))); err != nil {
		t.Fatal(err)
	}
	if n := directoryBytes(dir); n != 1000 {
		t.Errorf("%v bytes", n)
	}
}
