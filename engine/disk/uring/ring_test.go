//go:build uring && !nouring

package uring

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"github.com/pawelgaczynski/giouring"
	"golang.org/x/sys/unix"
)

func aligned(n int) []byte {
	b := make([]byte, n+4095)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) & 4095)
	return b[skip : skip+n]
}

// TestEverySetupWorks runs the ring as each generation of kernels gives it: the
// fallbacks must not wait for an old machine to be tried.
func TestEverySetupWorks(t *testing.T) {
	for _, s := range setups {
		t.Run((&Ring{setup: s}).Describe(), func(t *testing.T) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			eventFD, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
			if err != nil {
				t.Fatal(err)
			}
			r, err := newRing(8, eventFD, s)
			if err != nil {
				t.Skipf("SKIPPED, this kernel refuses: %v", explain(err))
			}
			path := filepath.Join(t.TempDir(), "f")
			f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = f.Close() }()
			fd := int(f.Fd())
			for round := range 50 {
				if round == 25 {
					if err := r.Rebind(); err != nil {
						t.Fatal(err)
					}
				}
				p := aligned(4096)
				p[0] = byte(round)
				r.Fdatasync(fd, 7) // sets flags in an entry that a write will use next
				for slot := range uint32(7) {
					r.Write(fd, p, int64(slot)*4096, slot%2 == 0, slot)
				}
				if err := r.Submit(); err != nil {
					t.Fatal(err)
				}
				if round == 49 {
					break // the last ones are for Close
				}
				var seen uint8
				var got []Result
				for deadline := time.Now().Add(10 * time.Second); seen != 0xff; {
					if time.Now().After(deadline) {
						t.Fatalf("round %d: only slots %08b", round, seen)
					}
					got = r.Reap(got[:0])
					for _, c := range got {
						want := int32(4096)
						if c.Slot == 7 {
							want = 0
						}
						if c.Res != want || seen&(1<<c.Slot) != 0 {
							t.Fatalf("round %d: %+v", round, c)
						}
						seen |= 1 << c.Slot
					}
					if len(got) == 0 {
						fds := []unix.PollFd{{Fd: int32(r.EventFD()), Events: unix.POLLIN}}
						_, _ = unix.Poll(fds, 1000)
					}
				}
			}
			if err := r.Close(8); err != nil {
				t.Fatal(err)
			}
			data, err := os.ReadFile(path)
			if err != nil || len(data) != 7*4096 || data[0] != 49 {
				t.Fatalf("%d bytes, %v", len(data), err)
			}
		})
	}
}

func readable(t *testing.T, fd int, wait time.Duration) bool {
	t.Helper()
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(wait.Milliseconds()))
		if err == nil {
			return n > 0
		}
		if !errors.Is(err, unix.EINTR) {
			t.Fatal(err)
		}
	}
}

// deferringRing returns a ring that belongs to the test's thread, and a file for it.
func deferringRing(t *testing.T) (r *Ring, fd int) {
	t.Helper()
	runtime.LockOSThread()
	t.Cleanup(runtime.UnlockOSThread)
	r, _, err := New(2)
	if err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	t.Cleanup(func() { _ = r.Close(0) })
	if r.setup.flags != flagsDefer {
		t.Skip("SKIPPED: this kernel does not defer completions")
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	if err := r.Submit(); err != nil {
		t.Fatal(err)
	}
	return r, int(f.Fd())
}

// submitAndAwait submits what is prepared and waits for the eventfd.
func submitAndAwait(t *testing.T, r *Ring) {
	t.Helper()
	if err := r.Submit(); err != nil {
		t.Fatal(err)
	}
	if !readable(t, r.EventFD(), time.Minute) {
		t.Fatal("the operation did not signal")
	}
	r.Woken()
}

// Only a race in the kernel makes io_uring_enter return with the flag set and nothing posted: here a function stands for it.
func TestReapSignalsWhileCompletionsAreLeftInTheKernel(t *testing.T) {
	r, fd := deferringRing(t)
	r.Fdatasync(fd, 0) // a flush runs on a worker of the kernel
	submitAndAwait(t, r)
	if !r.flagged() {
		t.Fatalf("the flags are %b while a completion waits", atomic.LoadUint32(r.flags))
	}
	r.getEvents = func(*giouring.Ring) (uint, error) {
		atomic.OrUint32(r.flags, giouring.SQTaskrun)
		return 0, nil
	}
	if got := r.Reap(nil); len(got) > 0 || !readable(t, r.EventFD(), 0) {
		t.Errorf("with the flag set Reap returned %v, and left the eventfd silent", got)
	}
	r.getEvents = (*giouring.Ring).GetEvents
	r.Woken()
	if got := r.Reap(nil); len(got) != 1 {
		t.Errorf("after the race Reap returned %v", got)
	}
}

// The test sets the flag as a worker of the kernel does whose completion has been posted already.
func TestAStaleFlagWakesTheOwnerOnlyOnce(t *testing.T) {
	r, fd := deferringRing(t)
	atomic.OrUint32(r.flags, giouring.SQTaskrun)
	r.signal()
	r.Woken()
	if got := r.Reap(nil); len(got) > 0 || readable(t, r.EventFD(), 0) {
		t.Fatalf("with nothing in flight Reap returned %v, and left the eventfd readable", got)
	}
	r.Fdatasync(fd, 1)
	submitAndAwait(t, r)
	if got := r.Reap(nil); len(got) != 1 {
		t.Errorf("after the stale flag Reap returned %v", got)
	}
}

// Workers of the kernel run flushes, and on most file systems also writes to blocks that were allocated and never written.
func TestACompletionWakesTheOwnerOnlyOnce(t *testing.T) {
	r, fd := deferringRing(t)
	const rounds, size = 10, 4096
	if err := unix.Fallocate(fd, 0, 0, rounds*size); err != nil {
		t.Skipf("SKIPPED: fallocate: %v", err)
	}
	p := aligned(size)
	for i := range 2 * rounds {
		if i%2 == 0 {
			r.Write(fd, p, int64(i/2*size), false, 0)
		} else {
			r.Fdatasync(fd, 0)
		}
		submitAndAwait(t, r)
		if got := r.Reap(nil); len(got) != 1 || got[0].Res < 0 {
			t.Fatalf("operation %d: Reap returned %v", i, got)
		}
		if readable(t, r.EventFD(), 0) {
			t.Fatalf("operation %d was reaped, and the eventfd is still readable", i)
		}
	}
	runtime.KeepAlive(p)
}

func TestRefusalIsExplained(t *testing.T) {
	for _, errno := range []unix.Errno{unix.ENOSYS, unix.EPERM, unix.EACCES, unix.EINVAL, unix.ENOMEM} {
		if err := explain(errno); !errors.Is(err, errno) || len(err.Error()) < len(errno.Error())+20 {
			t.Errorf("%v: %v", errno, err)
		}
	}
}

func TestCloseByAStrangerSaysSo(t *testing.T) {
	r, _, err := New(2)
	if err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	if r.setup.flags != flagsDefer {
		_ = r.Close(0)
		t.Skip("SKIPPED: this kernel does not tie a ring to a thread")
	}
	// Nothing that this ring offers stays in flight for long: only the count is pretended.
	owned := make(chan error)
	go func() {
		runtime.LockOSThread()
		r.Fdatasync(-1, 0)
		owned <- r.Submit()
		<-owned // only a word: go on
	}()
	if err := <-owned; err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := r.Close(2); !errors.Is(err, ErrOwner) {
		t.Errorf("close with operations in flight: %v", err)
	}
	close(owned)
}
