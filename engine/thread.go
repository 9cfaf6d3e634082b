package engine

import (
	"context"
	"runtime"
	"runtime/pprof"
	"unsafe"

	"golang.org/x/sys/unix"
)

// setRole labels the calling goroutine, and those that it starts, in Go's profiles.
func setRole(role string) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("role", role)))
}

// goOnThread runs f on a locked thread that ends with it, and that has a name for top -H and perf. It is never the main
// thread, whose name and CPUs count as those of the process.
func goOnThread(name string, f func()) {
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			defer runtime.UnlockOSThread()
			elsewhere := make(chan struct{})
			goOnThread(name, func() { close(elsewhere); f() })
			<-elsewhere
			return
		}
		text := []byte(name + "\x00")
		_, _, _ = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_SET_NAME, uintptr(unsafe.Pointer(&text[0])), 0)
		f()
	}()
}
