package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// formatters has the command that creates each file system, without discards and without later work in the background.
var formatters = map[string][]string{
	"xfs":  {"mkfs.xfs", "-q", "-K"},
	"ext4": {"mkfs.ext4", "-q", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0"},
}

// mounting has the steps that undo a mount, which may be incomplete.
type mounting struct{ undo []func() error }

// close undoes the steps in reverse order.
func (m *mounting) close() (err error) {
	for _, step := range slices.Backward(m.undo) {
		err = errors.Join(err, step())
	}
	return err
}

// mount puts a new file system on the image, and mounts it on o.dir.
func (m *mounting) mount(o *options, disk *image) error {
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	served, err := os.MkdirTemp(filepath.Dir(filepath.Clean(o.dir)), "volume-fuse-*")
	if err != nil {
		return err
	}
	m.undo = append(m.undo, func() error { return os.Remove(served) })
	server, err := disk.serve(served)
	if err != nil {
		return fmt.Errorf("mount FUSE: %w", err)
	}
	m.undo = append(m.undo, func() error {
		if server.Unmount() == nil {
			return nil
		}
		return syscall.Unmount(served, syscall.MNT_DETACH) // a loop device can keep its file open for a while after it is detached
	})
	device, err := output("losetup", "--find", "--show", "--direct-io=on", filepath.Join(served, imageName))
	if err != nil {
		return err
	}
	m.undoWith("losetup", "--detach", device)
	if err := m.tune(filepath.Join("/sys/block", filepath.Base(device)), o.dirtyMB); err != nil {
		return err
	}
	if _, err := output(append(slices.Clone(formatters[o.fileSystem]), device)...); err != nil {
		return err
	}
	if _, err := output("mount", device, o.dir); err != nil {
		return err
	}
	m.undoWith("umount", o.dir)
	return nil
}

func (m *mounting) undoWith(command ...string) {
	m.undo = append(m.undo, func() error { _, err := output(command...); return err })
}

// tune gives the loop device the settings of a cloud volume. The limit of dirty pages stands for a long run, in which the page cache
// no longer hides the disk's rate. It needs Linux 6.2.
func (m *mounting) tune(device string, dirtyMB int) error {
	settings := [][2]string{{"queue/scheduler", "none"}, {"queue/read_ahead_kb", "128"}, {"queue/write_cache", "write through"}}
	if dirtyMB > 0 {
		if err := m.restoreLater(filepath.Join(device, "bdi/max_ratio_fine")); err != nil { // max_bytes sets this ratio
			return err
		}
		if err := os.WriteFile(filepath.Join(device, "bdi/max_bytes"), []byte(strconv.Itoa(dirtyMB*1e6)), 0); err != nil {
			return fmt.Errorf("limit the dirty pages to %d MB, which must be below the machine's own limit: %w", dirtyMB, err)
		}
		settings = append(settings, [2]string{"bdi/strict_limit", "1"})
	}
	for _, s := range settings {
		file := filepath.Join(device, s[0])
		if err := m.restoreLater(file); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(s[1]), 0); err != nil {
			return err
		}
	}
	return nil
}

// restoreLater makes close restore a setting, which a loop device would keep for its next user.
func (m *mounting) restoreLater(file string) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if _, chosen, isList := bytes.Cut(old, []byte("[")); isList {
		old, _, _ = bytes.Cut(chosen, []byte("]"))
	}
	m.undo = append(m.undo, func() error { return os.WriteFile(file, old, 0) })
	return nil
}

// output runs a command and returns what it has printed.
func output(command ...string) (string, error) {
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if out = bytes.TrimSpace(out); err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, out)
	}
	return string(out), nil
}
