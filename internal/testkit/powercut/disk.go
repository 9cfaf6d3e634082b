package powercut

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// Disk is an ext4 filesystem on a disk whose power can be cut. Its methods must be called by one goroutine, except
// Cut and SetFaults.
type Disk struct {
	dir    string
	device *Device
}

// ErrUnavailable means that this machine cannot run the package.
var ErrUnavailable = errors.New("powercut: not possible on this machine")

// Available returns nil, or ErrUnavailable with the reason.
func Available() error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w: mounting needs root", ErrUnavailable)
	}
	for _, device := range []string{"/dev/fuse", "/dev/loop-control"} {
		fd, err := unix.Open(device, unix.O_RDWR|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("%w: open %s: %w", ErrUnavailable, device, err)
		}
		_ = unix.Close(fd)
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

// New formats a disk of size bytes. Its image and mount points are in dir. Its power is off until Start.
func New(dir string, size int64) (*Disk, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(dir, "mnt"), 0o755); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "disk.img")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
		return nil, err
	}
	// Everything is initialized now. Otherwise a kernel thread would do it later, at unpredictable times.
	mkfs := exec.Command("mkfs.ext4", "-q", "-F", "-b", fmt.Sprint(blockSize), "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard", path)
	if out, err := mkfs.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	device, err := NewDevice(path, filepath.Join(dir, "fuse"))
	if err != nil {
		return nil, err
	}
	return &Disk{dir: dir, device: device}, nil
}

// Path returns where the filesystem is mounted between Start and Stop.
func (d *Disk) Path() string { return filepath.Join(d.dir, "mnt") }

// Start turns the power on and mounts the filesystem. ext4 replays its journal.
func (d *Disk) Start() error {
	if err := d.device.Start(); err != nil {
		return err
	}
	if err := d.mountLoop(d.device.Path()); err != nil {
		return errors.Join(err, d.Stop())
	}
	return nil
}

func (d *Disk) mountLoop(path string) error {
	loop, err := attachLoop(path)
	if err != nil {
		return err
	}
	// The loop device detaches when its last user, the mount, is gone.
	defer func() { _ = loop.Close() }()
	if err := unix.Mount(loop.Name(), d.Path(), "ext4", 0, ""); err != nil {
		return fmt.Errorf("mount %s: %w (the kernel log says more)", loop.Name(), err)
	}
	return nil
}

// Cut turns the power off. Each block that was not flushed is kept, lost or torn at random, and every later access
// fails. While flushes fail or lie, all of these blocks are lost. Cut returns at once and may be called while the
// workload runs.
func (d *Disk) Cut(rng *rand.Rand) error {
	keep := []float64{0, 0.3, 0.7, 1}[rng.IntN(4)]
	tear := []float64{0, 0.2}[rng.IntN(2)]
	return d.device.Cut(rng, keep, tear)
}

// CutHard is Cut without keeping any block.
func (d *Disk) CutHard() error {
	return d.device.Cut(rand.New(rand.NewPCG(0, 0)), 0, 0)
}

// SetFaults makes the disk fail in some way until the next Start.
func (d *Disk) SetFaults(f Faults) { d.device.SetFaults(f) }

// busyWait bounds how long Stop waits for the last user of a mount. The kernel needs a moment to close the files of a
// killed process.
const busyWait = 10 * time.Second

// Stop unmounts the filesystem. Without a Cut before, this is a clean shutdown. The workload must have ended.
func (d *Disk) Stop() error {
	if d.device.server == nil {
		return nil
	}
	return errors.Join(unmount(d.Path()), d.device.Stop())
}

// unmount detaches path. EINVAL means that it was not mounted.
func unmount(path string) error {
	var err error
	for deadline := time.Now().Add(busyWait); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if err = unix.Unmount(path, 0); err != unix.EBUSY {
			break
		}
	}
	if err == nil || err == unix.EINVAL {
		return nil
	}
	// The mount is detached lazily, but the error reports that a process still uses it.
	_ = unix.Unmount(path, unix.MNT_DETACH)
	return fmt.Errorf("unmount %s: %w", path, err)
}
