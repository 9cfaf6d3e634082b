package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"millrace/internal/testkit/powercut"
	"millrace/tools/test/vmtest/qemu"
)

// errLacking means that this machine cannot run a scenario.
var errLacking = errors.New("not possible on this machine")

// rootPackages are what the server has beyond Debian's essential packages.
var rootPackages = []string{"systemd-sysv", "udev", "passwd", "xfsprogs", "e2fsprogs", "lvm2", "mdadm"}

// diskBytes is the size of every disk. The images are sparse.
const diskBytes = 4 << 30

// prepare downloads and builds all that a machine needs, and returns it switched off.
func (r *run) prepare(ctx context.Context, m machine) (*guest, error) {
	if err := m.possible(); err != nil {
		return nil, err
	}
	kernel, err := r.archive.Kernel(ctx, m.kernel.suite, m.kernel.arch, m.kernel.flavour)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(r.dir, m.name+"-")
	if err != nil {
		return nil, err
	}
	g := &guest{ctx: ctx, kernel: m.kernel, caches: map[string]*powercut.Device{}, config: qemu.Config{
		Arch: m.kernel.arch, Kernel: kernel.Image(), Initrd: filepath.Join(dir, "initramfs"), Console: filepath.Join(dir, "console.log"),
		NUMA: m.server, KVM: !r.emulate && qemu.HasKVM(m.kernel.arch),
	}}
	if m.server {
		if err := r.addRoot(g, dir); err != nil {
			return nil, err
		}
	}
	for _, d := range m.disks() {
		if err := addDisk(g, d, dir); err != nil {
			return nil, err
		}
	}
	return g, r.buildInitramfs(ctx, m, kernel, g.config.Initrd)
}

// possible returns what this machine lacks to run m.
func (m machine) possible() error {
	programs := []string{qemu.Program(m.kernel.arch), "apt-get", "dpkg-deb", "depmod", "modprobe", "xz", "cpio"}
	if m.server {
		if os.Geteuid() != 0 || runtime.GOARCH != m.kernel.arch {
			return fmt.Errorf("%w: building its root file system needs root on %s", errLacking, m.kernel.arch)
		}
		programs = append(programs, "mmdebstrap", "mkfs.ext4")
	}
	for _, d := range m.disks() {
		if d.fileSystem != "" {
			programs = append(programs, "mkfs."+d.fileSystem)
		}
		if d.volatile {
			if err := powercut.Available(); err != nil {
				return err
			}
		}
	}
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			return fmt.Errorf("%w: %s is not installed", errLacking, p)
		}
	}
	return nil
}

// addRoot gives the guest its own copy of the root file system. It is the only virtio disk of a server.
func (r *run) addRoot(g *guest, dir string) error {
	root, err := r.archive.Root(g.ctx, g.kernel.suite, rootPackages)
	if err != nil {
		return err
	}
	image := filepath.Join(dir, "root.img")
	g.config.Disks = append(g.config.Disks, qemu.Disk{Serial: "root", File: image, Bus: qemu.Virtio, BlockSize: 512})
	return execute(exec.CommandContext(g.ctx, "cp", "--sparse=always", root, image))
}

// addDisk creates the image of a disk in dir, and gives it to the guest.
func addDisk(g *guest, d disk, dir string) (err error) {
	image := filepath.Join(dir, d.serial+".img")
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, diskBytes)); err != nil {
		return err
	}
	if d.fileSystem != "" {
		if err := execute(exec.CommandContext(g.ctx, "mkfs."+d.fileSystem, append(d.formatOptions(), "-q", image)...)); err != nil {
			return err
		}
	}
	if d.volatile {
		if g.caches[d.serial], err = powercut.NewDevice(image, filepath.Join(dir, d.serial)); err != nil {
			return err
		}
		image = g.caches[d.serial].Path()
	}
	g.config.Disks = append(g.config.Disks, qemu.Disk{Serial: d.serial, File: image, Bus: d.bus, BlockSize: d.blockSize, Flushes: d.volatile, Slot: d.slot})
	return nil
}

// formatOptions returns what mkfs would choose on the real disk, and cannot know of an image.
func (d disk) formatOptions() []string {
	switch d.fileSystem {
	case "xfs":
		return []string{"-s", fmt.Sprint("size=", d.blockSize), "-i", "nrext64=0"} // Linux 5.10 lacks that feature
	case "ext4":
		return []string{"-b", "4096"}
	}
	return []string{"--sectorsize", "4096"}
}

// execute runs a command. An error has its output.
func execute(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}
