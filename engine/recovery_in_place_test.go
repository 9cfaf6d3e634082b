package engine

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/offline"
)

// crashedDirectory is a data directory and a summary of the logs that it must open with.
type crashedDirectory struct {
	disk *simdisk.Disk
	logs string
}

// inPlaceCrashes reads testdata/in-place-crashes.tgz: directories with in-place records, as the engine of 0.2.0 left them when the
// simulation cut the power in each of its windows. They are never made again.
func inPlaceCrashes(t *testing.T) map[string]*crashedDirectory {
	return crashedDirectories(t, "testdata/in-place-crashes.tgz")
}

// crashedDirectories reads an archive of directories onto simulated disks.
func crashedDirectories(t *testing.T, archive string) map[string]*crashedDirectory {
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]*crashedDirectory)
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		name, file, _ := strings.Cut(h.Name, "/")
		if all[name] == nil {
			all[name] = &crashedDirectory{disk: simdisk.New(1)}
		}
		if d := all[name]; file == "logs.txt" {
			d.logs = string(data)
		} else if err = disk.MkdirAllDurable(d.disk, path.Dir("/"+file), 0o755); err == nil && h.Typeflag != tar.TypeDir {
			err = disk.WriteFileAtomic(d.disk, "/"+file, data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// summary has a line for each log, with its offsets and a hash of its batches.
func summary(t *testing.T, e *Engine) string {
	s := &sim{t: t}
	var text strings.Builder
	for _, l := range e.Logs() {
		fmt.Fprintf(&text, "%s [%d, %d) %x\n", l, l.LogStartOffset(), l.AppendedEnd(), sha256.Sum256(s.content(l)))
	}
	return text.String()
}

// reopenThroughCuts opens the directory several times, with a power cut after each step that brings the in-place batches to
// ordinary segments. It returns the first difference from the expected logs.
func (d *crashedDirectory) reopenThroughCuts(t *testing.T) error {
	o := byHand(t, d.disk)
	o.Warn = nil
	steps := []func(*Engine) error{
		func(e *Engine) error { e.deleteOrphanFiles(func() bool { return true }); return nil },
		func(e *Engine) (err error) {
			for _, l := range e.Logs() {
				err = errors.Join(err, l.s.moves.mover.moveLog(l))
			}
			return err
		},
		func(e *Engine) error { return e.Close(t.Context()) },
		func(*Engine) error { return nil },
	}
	for i, step := range steps {
		if r, err := offline.Check(d.disk, o.Dir); err != nil || len(r.Problems) > 0 {
			return fmt.Errorf("check before opening %d: %+v, %w", i, r, err)
		}
		e, err := Open(o)
		if err != nil {
			return err
		}
		if got := summary(t, e); got != d.logs || len(e.Recovery().Damage) > 0 {
			e.Abandon()
			return fmt.Errorf("opening %d has\n%swant\n%sdamage: %v", i, got, d.logs, e.Recovery().Damage)
		}
		err = step(e)
		if !e.closing.Load() {
			e.Abandon()
		}
		if err != nil {
			return err
		}
		d.disk.Crash(simdisk.KeepAll())
	}
	return nil
}

func TestInPlaceBatchesOfRelease020AreRecovered(t *testing.T) {
	t.Parallel()
	for name, d := range inPlaceCrashes(t) {
		if err := d.reopenThroughCuts(t); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
