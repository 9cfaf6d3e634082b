package main

import (
	"context"
	_ "embed"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"millrace/tools/test/vmtest/debian"
	"millrace/tools/test/vmtest/qemu"
)

//go:embed init.sh
var initScript []byte

// guestFiles is the guest's directory with the broker, the agent and, on the server, the deb package.
const guestFiles = "/opt/vmtest"

// buildInitramfs writes the file system with which a machine boots.
func (r *run) buildInitramfs(ctx context.Context, m machine, kernel debian.Kernel, to string) error {
	tree := to + ".d"
	defer func() { _ = os.RemoveAll(tree) }()
	for _, dir := range []string{"bin", "modules", guestFiles} {
		if err := os.MkdirAll(filepath.Join(tree, dir), 0o755); err != nil {
			return err
		}
	}
	files, err := r.programs(ctx, m)
	if err != nil {
		return err
	}
	for name, file := range files {
		err = errors.Join(err, os.Symlink(file, filepath.Join(tree, guestFiles, name)))
	}
	if err := errors.Join(err,
		os.Symlink(kernel.BusyBox(), filepath.Join(tree, "bin/busybox")),
		os.WriteFile(filepath.Join(tree, "init"), initScript, 0o755),
		kernel.CopyModules(ctx, filepath.Join(tree, "modules"), m.modules()),
	); err != nil {
		return err
	}
	pack := exec.CommandContext(ctx, "sh", "-c", `find . | cpio --quiet --create --format=newc --dereference --owner=0:0 >"$0"`, to)
	pack.Dir = tree
	return execute(pack)
}

// modules returns the kernel modules that the machine loads.
func (m machine) modules() []string {
	// Drivers and file systems ask for their checksums at run time, so that these are not among their dependencies.
	names := []string{"crc32c", "crct10dif", "virtio_pci", "virtio_console"}
	if m.server {
		names = append(names, string(qemu.Virtio), "ext4", "xfs", "dm_mod", "raid1")
	}
	for _, d := range m.disks() {
		names = append(names, string(d.bus))
		if d.bus == qemu.SCSI {
			names = append(names, "virtio_scsi")
		}
		if d.fileSystem != "" {
			names = append(names, d.fileSystem)
		}
	}
	return names
}

// programs returns the host's files for guestFiles, by their names there.
func (r *run) programs(ctx context.Context, m machine) (_ map[string]string, err error) {
	arch, files := m.kernel.arch, map[string]string{"millrace": r.binary}
	if files["guest"], err = r.build(ctx, "./tools/test/vmtest/guest", arch); err != nil {
		return nil, err
	}
	if arch != runtime.GOARCH {
		if files["millrace"], err = r.build(ctx, "./tools/millrace", arch); err != nil {
			return nil, err
		}
	}
	if m.server {
		name := "millrace_0.0.0_" + arch + ".deb"
		files[name] = filepath.Join(r.dir, "dist", name)
		pack := exec.CommandContext(ctx, "go", "run", "-C", "tools/dist", ".", "-root", "../..", "-version", "0.0.0",
			"-bin", arch+"="+r.binary, "-out", filepath.Dir(files[name]))
		err = unlessBuilt(files[name], pack)
	}
	return files, err
}

// build compiles a static program of this module.
func (r *run) build(ctx context.Context, pkg, arch string) (string, error) {
	program := filepath.Join(r.dir, filepath.Base(pkg)+"-"+arch)
	cmd := exec.CommandContext(ctx, "go", "build", "-o", program, pkg)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOARCH="+arch)
	return program, unlessBuilt(program, cmd)
}

// unlessBuilt runs a command that builds a file, unless it has done so for an earlier machine.
func unlessBuilt(file string, cmd *exec.Cmd) error {
	if _, err := os.Stat(file); err == nil {
		return nil
	}
	return execute(cmd)
}
