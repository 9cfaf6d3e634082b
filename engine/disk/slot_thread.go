package disk

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The states of a slotThread.
const (
	threadAbsent = iota
	threadBusy
	threadIdle
)

// The operations of futex(2) within one process.
const (
	futexWaitPrivate = 128
	futexWakePrivate = 129
)

// slotThread is the state of the thread that serves one slot of a pwriteQueue. The thread sleeps on it as a futex, because a Go
// channel or condition takes a locked thread several times as long, and an eventfd that threads share wakes them all.
//
//	absent --assign--> busy --rest--> idle --assign--> busy
//	                                  idle --dismiss, or await's time is over--> absent
type slotThread struct{ state atomic.Uint32 }

// assign gives the thread the operation in its slot. It returns false if there is no thread, which the caller must then start.
func (t *slotThread) assign() bool {
	if t.state.Swap(threadBusy) == threadAbsent {
		return false
	}
	t.wake()
	return true
}

// rest notes that the thread has done its operation.
func (t *slotThread) rest() { t.state.Store(threadIdle) }

// dismiss ends the thread if it is idle. No assign may follow.
func (t *slotThread) dismiss() {
	if t.state.CompareAndSwap(threadIdle, threadAbsent) {
		t.wake()
	}
}

// await sleeps until the thread has an operation. It returns false if the thread must end, because it was dismissed or got none in time.
func (t *slotThread) await(limit time.Duration) bool {
	timeout := unix.NsecToTimespec(int64(limit))
	for t.state.Load() == threadIdle {
		_, _, errno := unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(&t.state)), futexWaitPrivate, threadIdle, uintptr(unsafe.Pointer(&timeout)), 0, 0)
		if errno == unix.ETIMEDOUT && t.state.CompareAndSwap(threadIdle, threadAbsent) {
			return false
		}
	}
	return t.state.Load() == threadBusy
}

func (t *slotThread) wake() {
	_, _, _ = unix.RawSyscall(unix.SYS_FUTEX, uintptr(unsafe.Pointer(&t.state)), futexWakePrivate, 1) // it fails only for a bad address
}
