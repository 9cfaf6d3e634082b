package powercut

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// loopTries bounds how often attachLoop tries again because another program took the free loop device.
const loopTries = 20

// attachLoop connects a free loop device to path. The kernel detaches the device when the returned file is closed and
// no mount uses it.
func attachLoop(path string) (*os.File, error) {
	backing, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = backing.Close() }()
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = control.Close() }()
	for range loopTries {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		device, err := openLoop(number)
		if err != nil {
			return nil, err
		}
		config := unix.LoopConfig{Fd: uint32(backing.Fd()), Size: blockSize}
		config.Info.Flags = unix.LO_FLAGS_AUTOCLEAR
		err = unix.IoctlLoopConfigure(int(device.Fd()), &config)
		if err == nil {
			if err = passFlushes(number); err == nil {
				return device, nil
			}
		}
		_ = device.Close()
		if !errors.Is(err, unix.EBUSY) {
			return nil, fmt.Errorf("configure %s: %w", device.Name(), err)
		}
	}
	return nil, fmt.Errorf("configure a loop device: %w", unix.EBUSY)
}

// passFlushes makes a loop device send flushes to its file. An earlier user may have left it as "write through", which drops them.
func passFlushes(number int) error {
	path := fmt.Sprintf("/sys/block/loop%d/queue/write_cache", number)
	if mode, _ := os.ReadFile(path); string(mode) != "write through\n" { // a container may have no sysfs
		return nil
	}
	return os.WriteFile(path, []byte("write back"), 0)
}

func openLoop(number int) (*os.File, error) {
	name := fmt.Sprintf("/dev/loop%d", number)
	device, err := os.OpenFile(name, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		// The /dev of a container has no nodes for new devices.
		if merr := unix.Mknod(name, unix.S_IFBLK|0o600, int(unix.Mkdev(7, uint32(number)))); merr != nil {
			return nil, fmt.Errorf("create %s: %w", name, merr)
		}
		device, err = os.OpenFile(name, os.O_RDWR, 0)
	}
	return device, err
}
