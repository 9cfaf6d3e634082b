package bench

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// These calls cannot block, because their descriptors are non-blocking. So they need not notify Go's scheduler.

func writev(fd int, parts []unix.Iovec) (int, error) {
	n, _, errno := unix.RawSyscall(unix.SYS_WRITEV, uintptr(fd), uintptr(unsafe.Pointer(&parts[0])), uintptr(len(parts)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func read(fd int, buf []byte) (int, error) {
	n, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&buf[0])), uintptr(len(buf)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// epollWait waits at most timeout. Open loops need its resolution of nanoseconds.
func epollWait(ep int, events []unix.EpollEvent, timeout time.Duration) (int, error) {
	n, err := epollReady(ep, events) // events are usually there already
	if err == nil && n == 0 && timeout > 0 {
		n, err = epollSleep(ep, events, unix.NsecToTimespec(timeout.Nanoseconds()))
	}
	if err == unix.EINTR {
		return 0, nil
	}
	return n, err
}

// epollReady returns the events that are there, without waiting.
func epollReady(ep int, events []unix.EpollEvent) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(ep), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// lacksPwait2 is set once epoll_pwait2 has been refused: it came with Linux 5.11, and older seccomp filters deny it.
var lacksPwait2 atomic.Bool

// epollSleep waits for events. Without epoll_pwait2 it polls the epoll descriptor, which is as exact and costs one more call.
func epollSleep(ep int, events []unix.EpollEvent, timeout unix.Timespec) (int, error) {
	if !lacksPwait2.Load() {
		n, _, errno := unix.Syscall6(unix.SYS_EPOLL_PWAIT2, uintptr(ep), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), uintptr(unsafe.Pointer(&timeout)), 0, 0)
		switch errno {
		case 0:
			return int(n), nil
		case unix.ENOSYS, unix.EPERM:
			lacksPwait2.Store(true)
		default:
			return 0, errno
		}
	}
	if n, err := unix.Ppoll([]unix.PollFd{{Fd: int32(ep), Events: unix.POLLIN}}, &timeout, nil); err != nil || n == 0 {
		return 0, err
	}
	return epollReady(ep, events)
}
