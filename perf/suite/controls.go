package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// The figures of the two controls, in microseconds. If a control waits as long as an application does, the machine or its disk has
// stalled, whatever the broker did.
const (
	figureStall = "control_stall" // the longest time for which a thread that should run did not
	figureWrite = "control_write" // the p99 of another program's durable writes of 4 KiB
)

// The pauses of the controls.
const (
	stallPause = 5 * time.Millisecond
	writePause = 20 * time.Millisecond
)

// withControls calls work, runs the controls meanwhile, and sets their figures. The writes go to a file in dir.
func (r *result) withControls(ctx context.Context, dir string, work func() error) error {
	write, closeFile, err := durableWriter(filepath.Join(dir, "control"))
	if err != nil {
		return fmt.Errorf("control: %w", err)
	}
	defer closeFile()
	watching, stop := context.WithCancel(ctx)
	var controls sync.WaitGroup
	var sleeps, writes []time.Duration
	var writeErr error
	controls.Go(func() { sleeps, _ = timeUrgently(watching, 0, func() error { nap(stallPause); return nil }) })
	controls.Go(func() { writes, writeErr = timeUrgently(watching, writePause, write) })
	err = work()
	stop()
	controls.Wait()
	if writeErr != nil {
		return errors.Join(err, fmt.Errorf("control: %w", writeErr))
	}
	r.set(figureStall, float64((sleeps[len(sleeps)-1] - stallPause).Microseconds()))
	r.set(figureWrite, float64(writes[len(writes)*99/100].Microseconds()))
	return err
}

// timeUrgently repeats a step until ctx ends, at least once, and returns the sorted times of the steps. It must have its own goroutine.
// With root its thread has real-time priority, so that busy cores do not delay it. The thread ends with the goroutine.
func timeUrgently(ctx context.Context, pause time.Duration, step func() error) (times []time.Duration, err error) {
	runtime.LockOSThread()
	_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
	for ; err == nil && (len(times) == 0 || ctx.Err() == nil); nap(pause) {
		began := time.Now()
		err = step()
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	return times, err
}

// nap sleeps in the kernel. A timer of Go would need another thread, which has no priority, to wake this one.
func nap(d time.Duration) {
	for left := unix.NsecToTimespec(d.Nanoseconds()); d > 0 && errors.Is(unix.Nanosleep(&left, &left), unix.EINTR); {
		continue
	}
}

// durableWriter returns a function that overwrites the only block of a file durably, past the page cache if the file system allows that.
func durableWriter(name string) (write func() error, closeFile func(), err error) {
	const flags = os.O_WRONLY | os.O_CREATE | unix.O_DSYNC
	f, err := os.OpenFile(name, flags|unix.O_DIRECT, 0o600)
	if errors.Is(err, unix.EINVAL) {
		f, err = os.OpenFile(name, flags, 0o600)
	}
	if err != nil {
		return nil, nil, err
	}
	block, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS) // direct I/O needs alignment
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	write = func() error { _, err := f.WriteAt(block, 0); return err }
	closeFile = func() { _, _ = f.Close(), unix.Munmap(block) } // all writes were durable, and the range is valid
	if err := write(); err != nil {                             // the first write allocates the block, and would take longer
		closeFile()
		return nil, nil, err
	}
	return write, closeFile, nil
}
