package netpoll

import (
	"context"
	"runtime/pprof"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// nameThread gives the loop the label role=loop in Go's profiles, and its thread a name for top -H and perf. The thread
// must be locked. The main thread keeps its name, which is that of the process.
func (l *Loop) nameThread() {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("role", "loop")))
	if unix.Gettid() != unix.Getpid() {
		name := []byte("loop-" + strconv.Itoa(l.index) + "\x00")
		_, _, _ = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_SET_NAME, uintptr(unsafe.Pointer(&name[0])), 0)
	}
}
