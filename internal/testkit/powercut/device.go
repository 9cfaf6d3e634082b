package powercut

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// Device is a file that behaves like a disk with a volatile write cache. Its methods must be called by one goroutine,
// except Cut and SetFaults.
type Device struct {
	mountPoint string
	cache      *cache
	server     *fuse.Server // nil while the device is stopped
}

// NewDevice puts a write cache in front of an existing image. The power is off until Start.
func NewDevice(image, mountPoint string) (*Device, error) {
	if err := os.MkdirAll(mountPoint, 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Device{mountPoint: mountPoint, cache: &cache{image: file, size: info.Size(), pending: make(map[int64]*cachedBlock), cut: true}}, nil
}

// Path returns the file, which exists between Start and Stop.
func (d *Device) Path() string { return filepath.Join(d.mountPoint, diskName) }

// Start turns the power on, with an empty cache.
func (d *Device) Start() error {
	if d.server != nil {
		panic("BUG: disk started twice")
	}
	d.cache.powerOn()
	options := &fs.Options{MountOptions: fuse.MountOptions{
		DirectMountStrict: true, // calls mount(2) directly, without fusermount
		DisableSplice:     true, // the largest reads do not fit into a pipe, and the library would log each
		FsName:            "powercut",
		Name:              "powercut",
		MaxWrite:          1 << 20,
		DisableXAttrs:     true,
	}}
	server, err := fs.Mount(d.mountPoint, &folder{cache: d.cache}, options)
	if err != nil {
		return fmt.Errorf("mount fuse: %w", err)
	}
	d.server = server
	return nil
}

// Cut turns the power off, and every later access fails. keep is the probability that a block that was not flushed
// survives, and tear the probability that only some sectors of such a block do. While flushes fail or lie, none survives.
func (d *Device) Cut(rng *rand.Rand, keep, tear float64) error {
	return d.cache.powerOff(rng, keep, tear)
}

// SetFaults makes the device fail in some way until the next Start.
func (d *Device) SetFaults(f Faults) {
	d.cache.mu.Lock()
	defer d.cache.mu.Unlock()
	d.cache.faults = f
}

// Stop removes the file. Its user must have closed it, or be about to.
func (d *Device) Stop() error {
	server := d.server
	if server == nil {
		return nil
	}
	d.server = nil
	var err error
	for deadline := time.Now().Add(busyWait); ; time.Sleep(20 * time.Millisecond) {
		// The mount is busy while a loop device detaches.
		if err = server.Unmount(); err == nil || time.Now().After(deadline) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("unmount fuse: %w", err)
	}
	server.Wait()
	return nil
}
