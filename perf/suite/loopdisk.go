package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"millrace/internal/testkit/process"
)

// The disks on which a row can run.
const (
	diskOwn    = "own"       // the disk of --dir
	diskRAM    = "ram"       // the RAM disk of --ram-dir
	diskVolume = "volume"    // a model of a cloud volume for each node
	diskLoop   = "loop-ext4" // an ext4 with a journal, in a file on the same disk
)

// loopBytes is the size of the filesystem of diskLoop, in a sparse file.
const loopBytes = 12 << 30

// loopDisk is a mounted filesystem in a file. It is ext4 with a journal, which the machine's own filesystem may not be.
type loopDisk struct{ image, device, mount string }

func mountLoop(ctx context.Context, base string, bytes int64) (*loopDisk, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("it takes root to mount")
	}
	dir, err := os.MkdirTemp(base, "perf-loop-*")
	if err != nil {
		return nil, err
	}
	d := &loopDisk{image: filepath.Join(dir, "image"), mount: filepath.Join(dir, "mount")}
	if err := d.make(ctx, bytes); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func (d *loopDisk) make(ctx context.Context, bytes int64) error {
	if err := os.Mkdir(d.mount, 0o755); err != nil {
		return err
	}
	f, err := os.Create(d.image)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(bytes), f.Close()); err != nil {
		return err
	}
	if out, err := process.Output(ctx, "mkfs.ext4", "-q", "-F", "-T", "largefile", "-J", "size=128", "-E", "lazy_journal_init=1,nodiscard", d.image); err != nil {
		return fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	// Without direct I/O on the file, the benchmark would measure the page cache.
	device, err := process.Output(ctx, "losetup", "--find", "--show", "--direct-io=on", d.image)
	if err != nil {
		return fmt.Errorf("losetup: %w", err)
	}
	d.device = strings.TrimSpace(device)
	if out, err := process.Output(ctx, "mount", "-t", "ext4", "-o", "noinit_itable", d.device, d.mount); err != nil {
		return fmt.Errorf("mount: %w: %s", err, out)
	}
	return nil
}

// close removes everything, also after an incomplete make.
func (d *loopDisk) close() {
	if d == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	_, _ = process.Output(ctx, "umount", d.mount) // fails if it is not mounted
	if d.device != "" {
		_, _ = process.Output(ctx, "losetup", "-d", d.device)
	}
	_ = os.RemoveAll(filepath.Dir(d.image))
}
