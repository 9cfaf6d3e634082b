//go:build uring && !nouring

package uring

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"sync/atomic"
	"unsafe"

	"github.com/pawelgaczynski/giouring"
	"golang.org/x/sys/unix"
)

// Result is one completion: the slot given with the operation, and the kernel's
// answer (bytes, or a negative errno).
type Result struct {
	Slot uint32
	Res  int32
}

// Ring is one io_uring with an eventfd. It is used by one thread.
type Ring struct {
	ring     *giouring.Ring
	flags    *uint32 // of the submission ring, in memory that the kernel shares
	entries  uint32
	setup    setup
	bound    bool // an owner thread has enabled the ring, or the kernel needs none
	eventFD  int
	idle     uint                                 // Reap calls since the eventfd was last cleared
	woken    bool                                 // the eventfd was readable since the last Reap
	dst      []Result                             // results of the current Reap
	onResult func(*giouring.CompletionQueueEvent) // collect as a value, made once

	getEvents func(*giouring.Ring) (uint, error) // io_uring_enter without waiting; tests replace it
}

// setup is one way to ask for a ring.
type setup struct {
	flags   uint32
	warning string
}

const (
	flagsDefer = giouring.SetupRDisabled | giouring.SetupSubmitAll | giouring.SetupTaskrunFlag |
		giouring.SetupSingleIssuer | giouring.SetupDeferTaskrun
	flagsCoop = giouring.SetupSubmitAll | giouring.SetupTaskrunFlag | giouring.SetupCoopTaskrun
)

// setups are tried in order.
var setups = []setup{
	{flagsDefer, ""}, // Linux 6.1
	{flagsCoop, "this kernel has io_uring without DEFER_TASKRUN (Linux 6.1): completions interrupt their thread"},          // 5.19
	{giouring.SetupSubmitAll, "this kernel has io_uring without COOP_TASKRUN (Linux 5.19): completions interrupt threads"}, // 5.18
}

// New creates a ring for up to entries operations in flight. warning names features that an older kernel lacks.
func New(entries int) (*Ring, string, error) {
	eventFD, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil, "", fmt.Errorf("eventfd: %w", err)
	}
	var r *Ring
	for _, s := range setups {
		if r, err = newRing(entries, eventFD, s); !errors.Is(err, unix.EINVAL) {
			break // it works, or another request would not change the answer
		}
	}
	if err != nil {
		_ = unix.Close(eventFD)
		return nil, "", explain(err)
	}
	return r, r.setup.warning, nil
}

func newRing(entries, eventFD int, s setup) (*Ring, error) {
	r := &Ring{entries: uint32(entries), eventFD: eventFD, setup: s, getEvents: (*giouring.Ring).GetEvents}
	r.onResult = r.collect
	return r, r.open()
}

// explain adds the likely cause to the kernel's error.
func explain(err error) error {
	switch {
	case errors.Is(err, unix.ENOSYS):
		return fmt.Errorf("the kernel, or a seccomp filter, does not offer io_uring: %w", err)
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		return fmt.Errorf("io_uring is forbidden here (sysctl kernel.io_uring_disabled, or a seccomp filter): %w", err)
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("%w: %w", ErrTooOld, err)
	case errors.Is(err, unix.ENOMEM):
		return fmt.Errorf("no memory for an io_uring (RLIMIT_MEMLOCK): %w", err)
	}
	return err
}

func (r *Ring) open() error {
	ring := giouring.NewRing()
	if err := ring.QueueInit(r.entries, r.setup.flags); err != nil {
		return fmt.Errorf("io_uring_setup: %w", err)
	}
	if _, err := ring.RegisterEventFd(r.eventFD); err != nil {
		ring.QueueExit()
		return fmt.Errorf("register an eventfd: %w", err)
	}
	r.ring, r.flags, r.bound = ring, sharedFlags(ring), r.setup.flags&giouring.SetupRDisabled == 0
	return nil
}

// sharedFlags returns the flags of the submission ring, which giouring does not export.
func sharedFlags(ring *giouring.Ring) *uint32 {
	return (*uint32)(reflect.ValueOf(ring).Elem().FieldByName("sqRing").Elem().FieldByName("flags").UnsafePointer())
}

// EventFD is readable when Reap has something to do. Reap clears it.
func (r *Ring) EventFD() int { return r.eventFD }

// Describe names the setup flags in use.
func (r *Ring) Describe() string {
	switch {
	case r.setup.flags&giouring.SetupDeferTaskrun != 0:
		return "SINGLE_ISSUER|DEFER_TASKRUN|TASKRUN_FLAG|SUBMIT_ALL"
	case r.setup.flags&giouring.SetupCoopTaskrun != 0:
		return "COOP_TASKRUN|TASKRUN_FLAG|SUBMIT_ALL"
	}
	return "SUBMIT_ALL"
}

// Write prepares a write of p. The caller keeps p alive and unchanged until its result.
func (r *Ring) Write(fd int, p []byte, off int64, dsync bool, slot uint32) {
	r.write(fd, p, off, dsync, slot)
}

// WriteOnWorker is Write for a worker thread of the kernel, without a first try that must not wait.
func (r *Ring) WriteOnWorker(fd int, p []byte, off int64, dsync bool, slot uint32) {
	r.write(fd, p, off, dsync, slot).Flags = giouring.SqeAsync
}

func (r *Ring) write(fd int, p []byte, off int64, dsync bool, slot uint32) *giouring.SubmissionQueueEntry {
	e := r.entry()
	e.PrepareWrite(fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uint32(len(p)), uint64(off))
	if dsync {
		e.OpcodeFlags = unix.RWF_DSYNC
	}
	e.UserData = uint64(slot)
	return e
}

// Read prepares a read into p. The caller keeps p alive until its result.
func (r *Ring) Read(fd int, p []byte, off int64, slot uint32) {
	e := r.entry()
	e.PrepareRead(fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uint32(len(p)), uint64(off))
	e.UserData = uint64(slot)
}

// Fdatasync prepares a flush of fd's data.
func (r *Ring) Fdatasync(fd int, slot uint32) {
	e := r.entry()
	e.PrepareFsync(fd, giouring.FsyncDatasync)
	e.UserData = uint64(slot)
}

// entry returns the next submission entry, all zero: giouring's Prepare functions
// set only some of the fields, and a flag left by the entry's last user would
// turn a write into something else.
func (r *Ring) entry() *giouring.SubmissionQueueEntry {
	e := r.ring.GetSQE()
	if e == nil {
		panic(fmt.Sprintf("BUG: more than %d operations in the ring", r.entries))
	}
	*e = giouring.SubmissionQueueEntry{}
	return e
}

// submitTries bounds how often Submit repeats a call because the kernel is short of memory.
const submitTries = 1000

// Submit hands the prepared operations to the kernel. The first call binds the
// ring to its thread. ErrOwner: nothing was submitted, see Rebind.
func (r *Ring) Submit() error {
	if !r.bound {
		if _, err := r.ring.EnableRings(); err != nil {
			return fmt.Errorf("enable the ring: %w", err)
		}
		r.bound = true
	}
	for try := 0; ; try++ {
		// With nothing to wait for, io_uring_enter returns once the operations are on
		// their way; it also posts completions that are ready.
		_, err := r.ring.SubmitAndWait(0)
		switch {
		case err == nil:
			if r.ring.SQReady() == 0 {
				return nil
			}
			err = unix.EAGAIN // the kernel took only some
		case errors.Is(err, unix.EEXIST):
			return ErrOwner
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EBUSY):
		default:
			return fmt.Errorf("io_uring_enter: %w", err)
		}
		if try == submitTries {
			return fmt.Errorf("io_uring_enter: %w", err)
		}
		runtime.Gosched()
	}
}

// idleTurns is how many Reap calls without a result are made before the eventfd is cleared anyway.
const idleTurns = 64

// Woken notes that the eventfd was readable: the next Reap clears it even if it finds nothing. A signal may come after
// its completion was taken, and a level-triggered poller would spin on it.
func (r *Ring) Woken() { r.woken = true }

// Reap appends the results that are there. It never blocks, and except for one in idleTurns calls it makes no system
// call when nothing has completed. If completions are left in the kernel, the eventfd is readable when it returns.
func (r *Ring) Reap(dst []Result) []Result {
	r.dst = dst
	r.idle++
	if r.take() || r.woken || r.idle == idleTurns {
		r.woken, r.idle = false, 0
		// Posting signals the eventfd, so clear comes after take. It may swallow the signal of a newer completion, so
		// take comes last.
		r.clear()
		for r.take() {
			r.clear()
		}
	}
	if r.flagged() {
		r.verifyFlag()
	}
	dst, r.dst = r.dst, nil
	return dst
}

// take appends what has completed to dst, and reports whether there was anything.
func (r *Ring) take() bool {
	if r.flagged() {
		r.post()
	}
	before := len(r.dst)
	r.ring.ForEachCQE(r.onResult)
	found := len(r.dst) - before
	r.ring.CQAdvance(uint32(found))
	return found > 0
}

// flagged reports whether the ring's flag says that completions wait to be posted.
func (r *Ring) flagged() bool { return atomic.LoadUint32(r.flags)&giouring.SQTaskrun != 0 }

// verifyFlag signals the eventfd if the flag stands for completions, and lowers a flag that is stale; see the package
// documentation. The kernel changes the flags with atomic instructions and never reads this one.
func (r *Ring) verifyFlag() {
	atomic.AndUint32(r.flags, ^giouring.SQTaskrun)
	r.post() // raises the flag again if it leaves completions behind
	if r.flagged() || r.ring.CQReady() > 0 {
		r.signal()
	}
}

// post makes the kernel post what has completed.
func (r *Ring) post() {
	for {
		_, err := r.getEvents(r.ring)
		switch {
		case err == nil, errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EBUSY):
			return
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EEXIST):
			panic("BUG: ring reaped by a thread that does not own it")
		default:
			panic(fmt.Sprintf("BUG: reap io_uring: %v", err))
		}
	}
}

func (r *Ring) collect(e *giouring.CompletionQueueEvent) {
	r.dst = append(r.dst, Result{Slot: uint32(e.UserData), Res: e.Res})
}

// clear resets the eventfd.
func (r *Ring) clear() {
	var b [8]byte
	for {
		if _, err := unix.Read(r.eventFD, b[:]); err != unix.EINTR {
			return
		}
	}
}

// signal makes the eventfd readable.
func (r *Ring) signal() {
	var one [8]byte
	binary.NativeEndian.PutUint64(one[:], 1)
	_, _ = unix.Write(r.eventFD, one[:]) // it does not block, and fails only if the eventfd is readable already
}

// Rebind moves the ring to the calling thread by replacing the kernel's ring. Nothing may be in flight; prepared
// operations must be prepared again.
func (r *Ring) Rebind() error {
	r.ring.QueueExit()
	r.ring = nil
	return r.open()
}

// Close waits for the operations in flight, whose results are lost, and frees the ring. Only the owner can wait: called
// by another thread, Close returns an error and leaves them to the kernel.
func (r *Ring) Close(inflight int) error {
	var err error
	for inflight > 0 {
		if _, err = r.ring.SubmitAndWait(1); err != nil && !errors.Is(err, unix.EINTR) {
			if errors.Is(err, unix.EEXIST) {
				err = ErrOwner
			}
			err = fmt.Errorf("close the ring with %d operations in flight: %w", inflight, err)
			break
		}
		err = nil
		n := r.ring.CQReady()
		r.ring.CQAdvance(n)
		inflight -= int(n)
	}
	r.ring.QueueExit()
	if cerr := unix.Close(r.eventFD); err == nil {
		err = cerr
	}
	return err
}
