package debian

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Kernel is an unpacked kernel package, with a static BusyBox of the same architecture.
type Kernel struct {
	Release string // as uname -r prints it
	dir     string
}

// unpackKernel runs in an empty directory and unpacks the packages in $1. It keeps only the modules that have to do with
// storage. Newer suites have /lib and /bin below /usr.
const unpackKernel = `set -e -o pipefail
dpkg-deb --fsys-tarfile "$1"/linux-image-*.deb | tar -x --transform 's,^\./usr/,./,' --wildcards \
  '*/boot/vmlinuz-*' '*/modules.*' '*/kernel/'{arch,crypto,lib}'/*' '*/kernel/fs/'{btrfs,ext4,jbd2,mbcache,xfs}'*' \
  '*/kernel/drivers/'{block,char,md,nvme,scsi,virtio}'/*' '*/kernel/block/*' 2>tar.log ||
  ! grep -vE 'Not found in archive|Exiting with failure' tar.log >&2 # some modules are built into some kernels
dpkg-deb --fsys-tarfile "$1"/busybox-static_*.deb | tar -x --transform 's,^\./usr/,./,' --wildcards '*/bin/busybox'
depmod -b . "$(ls lib/modules)"
rm -r tar.log "$1"
`

var imageDependency = regexp.MustCompile(`Depends: (linux-image-\S+)`)

// Kernel returns the current kernel of a suite, such as bookworm. flavour is what follows linux-image- in the name of
// the metapackage, such as arm64-16k.
func (a Archive) Kernel(ctx context.Context, suite, arch, flavour string) (Kernel, error) {
	dir, err := a.cached(suite+"-"+flavour, []string{unpackKernel}, func(dir string) error {
		apt, err := a.openApt(ctx, filepath.Join(dir, "apt"), suite, arch)
		if err != nil {
			return err
		}
		depends, err := apt.run(ctx, "apt-cache", "depends", "linux-image-"+flavour)
		if err != nil {
			return err
		}
		image := imageDependency.FindStringSubmatch(depends)
		if image == nil {
			return fmt.Errorf("%w: linux-image-%s of %s depends on no kernel", ErrUnavailable, flavour, suite)
		}
		if _, err := apt.run(ctx, "apt-get", "download", image[1], "busybox-static"); err != nil {
			return err
		}
		_, err = output(ctx, dir, "bash", "-c", unpackKernel, "unpack", apt.dir)
		return err
	})
	if err != nil {
		return Kernel{}, err
	}
	releases, err := os.ReadDir(filepath.Join(dir, "lib/modules"))
	if err != nil || len(releases) != 1 {
		return Kernel{}, fmt.Errorf("%s is damaged: delete it", dir)
	}
	return Kernel{Release: releases[0].Name(), dir: dir}, nil
}

// Image returns the file that a boot loader starts.
func (k Kernel) Image() string { return filepath.Join(k.dir, "boot", "vmlinuz-"+k.Release) }

// BusyBox returns the file of BusyBox.
func (k Kernel) BusyBox() string { return filepath.Join(k.dir, "bin/busybox") }

// CopyModules writes the named modules and those that they need to dir, uncompressed. They can be loaded in the order of
// their file names. Modules that are built into the kernel are left out.
func (k Kernel) CopyModules(ctx context.Context, dir string, names []string) error {
	// The empty configuration hides this machine's blacklists and options.
	plan, err := output(ctx, "", "modprobe", append([]string{"-C", os.DevNull, "-d", k.dir, "-S", k.Release, "--show-depends", "-a"}, names...)...)
	if err != nil {
		return err
	}
	var copied []string
	for line := range strings.Lines(plan) {
		file, loadable := strings.CutPrefix(strings.TrimSpace(line), "insmod ")
		if !loadable || slices.Contains(copied, file) {
			continue
		}
		copied = append(copied, file)
		module, err := output(ctx, "", "xz", "--decompress", "--force", "--stdout", file) // passes other files through
		if err != nil {
			return err
		}
		name := fmt.Sprintf("%03d-%s", len(copied), strings.TrimSuffix(filepath.Base(file), ".xz"))
		if err := os.WriteFile(filepath.Join(dir, name), []byte(module), 0o644); err != nil {
			return err
		}
	}
	return nil
}
