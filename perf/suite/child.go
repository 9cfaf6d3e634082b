package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// child is a process that the suite started and must stop.
type child struct {
	name string
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
	err  error         // result of the process; valid when done is closed
	tail tailBuffer    // end of its output
}

// starter starts processes on one thread, which lives as long as the suite. The kernel kills them when that thread ends,
// even if the suite is killed.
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

// launch starts a program. out gets its stdout, watch gets every line of its stderr. Both may be nil.
func launch(ctx context.Context, name string, out io.Writer, watch func(string), path string, args ...string) (*child, error) {
	p := &child{name: name, cmd: exec.Command(path, args...), done: make(chan struct{})}
	p.cmd.Stderr, p.cmd.Stdout = &p.tail, &p.tail
	if out != nil {
		p.cmd.Stdout = out
	}
	if watch != nil {
		p.cmd.Stderr = io.MultiWriter(&p.tail, &lines{f: watch})
	}
	return p, p.start(ctx)
}

func (p *child) start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true} // Ctrl-C is for the suite alone
	started := make(chan error)
	starter() <- func() { started <- p.cmd.Start() }
	if err := <-started; err != nil {
		return err
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	return nil
}

func (p *child) pid() int { return p.cmd.Process.Pid }

// wait waits until the process exits. If ctx ends first, it stops the process.
func (p *child) wait(ctx context.Context) error {
	select {
	case <-p.done:
	case <-ctx.Done():
		p.stop(2 * time.Second)
		return ctx.Err()
	}
	if p.err != nil {
		return fmt.Errorf("%s: %w: %s", p.name, p.err, p.tail.text())
	}
	return nil
}

// stop sends SIGTERM, and SIGKILL if the process still runs after patience.
func (p *child) stop(patience time.Duration) {
	if p == nil {
		return
	}
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // fails only if the process has exited
	select {
	case <-p.done:
		return
	case <-time.After(patience):
	}
	_ = p.cmd.Process.Kill()
	<-p.done
}

// interrupt sends SIGTERM and does not wait.
func (p *child) interrupt() { p.signal(syscall.SIGTERM) }

// signal sends a signal.
func (p *child) signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) } // fails only if the process has exited

// kill sends SIGKILL, like a crash.
func (p *child) kill() {
	_ = p.cmd.Process.Kill() // fails only if the process has exited
	<-p.done
}

// alive reports whether the process runs.
func (p *child) alive() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// tailBuffer keeps the last tailMax bytes that are written to it.
type tailBuffer struct {
	mu   sync.Mutex
	data []byte
}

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

// output runs a program and returns its stdout.
func output(ctx context.Context, path string, args ...string) (string, error) {
	var out bytes.Buffer
	p, err := launch(ctx, path, &out, nil, path, args...)
	if err == nil {
		err = p.wait(ctx)
	}
	return out.String(), err
}

// scratch creates a directory for one server.
func scratch(base string) (string, error) { return os.MkdirTemp(base, "perf-*") }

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
