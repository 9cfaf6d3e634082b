package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"millrace/engine/disk"
	"millrace/internal/testkit/powercut"
)

// Volume has the data of a node.
type Volume struct {
	path, walPath string           // walPath is "" if the WAL is in the data directory
	disks         []*powercut.Disk // none for directories in the machine's own filesystem
	lies          bool
	further       int // data directories beside the first
}

// diskBytes is the size of a node's disk, which is a sparse file.
const diskBytes = 4 << 30

// newVolume creates a volume in dir. With disks it mounts a disk for the data, and with logDisk another one for the WAL.
func newVolume(dir string, disks, logDisk bool) (v *Volume, err error) {
	v = &Volume{}
	v.path, err = v.add(dir, disks)
	if err == nil && logDisk {
		v.walPath, err = v.add(filepath.Join(dir, "log-disk"), disks)
	}
	if err != nil {
		return nil, errors.Join(err, v.Release())
	}
	return v, nil
}

// add creates a directory, or a disk in it, and returns the path for the node's files.
func (v *Volume) add(dir string, disk bool) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil || !disk {
		return dir, err
	}
	d, err := powercut.New(dir, diskBytes)
	if err != nil {
		return "", err
	}
	v.disks = append(v.disks, d)
	return d.Path(), d.Start()
}

// Data returns the data directory.
func (v *Volume) Data() string { return filepath.Join(v.path, "data") }

// Dirs returns all data directories, which share one disk. The first is Data.
func (v *Volume) Dirs() []string {
	dirs := []string{v.Data()}
	for i := range v.further {
		dirs = append(dirs, fmt.Sprint(v.Data(), "-", i+2))
	}
	return dirs
}

// WAL returns the directory of the WAL.
func (v *Volume) WAL() string {
	if v.walPath == "" {
		return v.Data()
	}
	return filepath.Join(v.walPath, "wal")
}

// CutPower discards everything that was not flushed, on one disk shortly after the other. All operations fail until Restore.
func (v *Volume) CutPower(r *rand.Rand) error {
	for _, i := range r.Perm(len(v.disks)) {
		if err := v.disks[i].Cut(r); err != nil {
			return err
		}
	}
	return nil
}

// Restore mounts the disks with the surviving data. The volume must not be in use.
func (v *Volume) Restore() error {
	err := v.Release()
	for _, d := range v.disks {
		err = errors.Join(err, d.Start())
	}
	v.SetFaults(powercut.Faults{})
	return err
}

// Lie makes flushes succeed without effect from now on. It is for negative controls.
func (v *Volume) Lie() {
	v.lies = true
	v.SetFaults(powercut.Faults{})
}

// SetFaults sets the disks' faults until the next Restore.
func (v *Volume) SetFaults(f powercut.Faults) {
	f.LieFsync = v.lies
	for _, d := range v.disks {
		d.SetFaults(f)
	}
}

// ballastName is the file with which Fill fills the disk.
const ballastName = "ballast"

// Fill fills the disk of the data directory except for leave bytes.
func (v *Volume) Fill(leave int64) error {
	var s unix.Statfs_t
	if err := unix.Statfs(v.path, &s); err != nil {
		return err
	}
	size := int64(s.Bavail)*disk.BlockBytes(&s) - leave
	if size <= 0 {
		return nil
	}
	f, err := os.Create(filepath.Join(v.path, ballastName))
	if err != nil {
		return err
	}
	err = unix.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, syscall.ENOSPC) {
		err = nil // another process has used the space, so the disk is full
	}
	if err != nil {
		err = fmt.Errorf("use up %d bytes: %w", size, err)
	}
	return errors.Join(err, f.Close())
}

// Unfill frees the space. It syncs the directory, because a power cut must not restore the file.
func (v *Volume) Unfill() error {
	if err := os.Remove(filepath.Join(v.path, ballastName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir, err := os.Open(v.path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Release unmounts the disks. Their data is no longer accessible.
func (v *Volume) Release() (err error) {
	for _, d := range v.disks {
		err = errors.Join(err, d.Stop())
	}
	return err
}
