package process

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Child is one run of a program. The kernel kills it when this process ends. Its methods are safe for concurrent use.
type Child struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the program has exited
	err  error         // result of the program; valid when done is closed
	tail tailBuffer
}

// starter starts processes on one thread, which lives as long as this process, because the kernel kills a child when the
// thread that started it ends.
var starter = sync.OnceValue(func() chan func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return work
})

// Spawn starts a program in a process group of its own, so that Ctrl-C reaches only the caller. out gets its stdout, and watch
// gets every line of its stderr. Both may be nil.
func Spawn(out io.Writer, watch func(line string), path string, args ...string) (*Child, error) {
	c := newChild(path, args)
	c.cmd.Stderr, c.cmd.Stdout, c.cmd.SysProcAttr.Setpgid = &c.tail, &c.tail, true
	if out != nil {
		c.cmd.Stdout = out
	}
	if watch != nil {
		c.cmd.Stderr = io.MultiWriter(&c.tail, &lines{f: watch})
	}
	return c.start()
}

// Output runs a program until it exits or ctx ends, and returns its stdout.
func Output(ctx context.Context, path string, args ...string) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	var out bytes.Buffer
	c, err := Spawn(&out, nil, path, args...)
	if err == nil {
		err = c.Wait(ctx)
	}
	return out.String(), err
}

func newChild(path string, args []string) *Child {
	c := &Child{cmd: exec.Command(path, args...), done: make(chan struct{})}
	c.cmd.Env = append(c.cmd.Environ(), "MILLRACE_GUARD_DIR=") // a broker leaves no notes in the user's state directory
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return c
}

// start returns c if the program has started.
func (c *Child) start() (*Child, error) {
	started := make(chan error)
	starter() <- func() { started <- c.cmd.Start() }
	if err := <-started; err != nil {
		return nil, err
	}
	go func() {
		c.err = c.cmd.Wait()
		close(c.done)
	}()
	return c, nil
}

// PID returns the process id.
func (c *Child) PID() int { return c.cmd.Process.Pid }

// Done returns a channel that is closed when the program has exited.
func (c *Child) Done() <-chan struct{} { return c.done }

// Tail returns the end of the output of a program that Spawn started.
func (c *Child) Tail() string { return c.tail.text() }

// CPU returns the CPU time of all threads so far, or 0 if the program has exited. It reads the clock of
// clock_getcpuclockid(3), because /proc counts in steps of 10 ms.
func (c *Child) CPU() time.Duration {
	const schedulerClock = 2 // CPUCLOCK_SCHED
	var t unix.Timespec
	if unix.ClockGettime(^int32(c.PID())<<3|schedulerClock, &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// Wait waits until the program exits, and returns an error unless its exit code is 0. If ctx ends first, Wait stops the program.
func (c *Child) Wait(ctx context.Context) error {
	select {
	case <-c.done:
	case <-ctx.Done():
		c.Stop(2 * time.Second)
		return ctx.Err()
	}
	if c.err != nil {
		return fmt.Errorf("%s: %w: %s", filepath.Base(c.cmd.Path), c.err, c.Tail())
	}
	return nil
}

// Signal sends a signal, unless the program has exited.
func (c *Child) Signal(s syscall.Signal) { _ = c.cmd.Process.Signal(s) }

// Stop sends SIGTERM, and SIGKILL if the program still runs after patience. It returns when the program has exited.
func (c *Child) Stop(patience time.Duration) {
	c.Signal(syscall.SIGTERM)
	select {
	case <-c.done:
	case <-time.After(patience):
		c.Kill()
	}
}

// Kill sends SIGKILL, and returns when the program has exited.
func (c *Child) Kill() {
	c.Signal(syscall.SIGKILL)
	<-c.done
}

func (c *Child) exited() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// tailBuffer keeps the last tailMax bytes that are written to it.
type tailBuffer struct {
	mu   sync.Mutex
	data []byte
}

// tailMax is how much of a program's output an error shows.
const tailMax = 4 << 10

func (t *tailBuffer) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, b...)
	if over := len(t.data) - tailMax; over > 0 {
		t.data = t.data[over:]
	}
	return len(b), nil
}

func (t *tailBuffer) text() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(bytes.TrimSpace(t.data))
}

// lines calls f for every line that is written to it.
type lines struct {
	f    func(string)
	rest []byte
}

func (l *lines) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	for {
		i := bytes.IndexByte(l.rest, '\n')
		if i < 0 {
			return len(b), nil
		}
		l.f(string(l.rest[:i]))
		l.rest = append(l.rest[:0], l.rest[i+1:]...)
	}
}
