package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"millrace/tools/millrace/machine"
)

// Time limits for a broker.
const (
	ReadyTimeout = 60 * time.Second
	EndTimeout   = 20 * time.Second // from SIGTERM to exit
)

// Process is a broker that can run several times. Its methods must be called by one goroutine. Admin and LogFile do
// not change.
type Process struct {
	Command []string // the program and its arguments, the same in every run
	LogFile string   // the output of all runs is appended here
	Admin   string   // host:port of /readyz
	InSync  bool     // a node that is still catching up does not count as ready

	cmd    *exec.Cmd
	exited chan error // result of the current run
}

// Start starts the broker and waits until it serves clients.
func (p *Process) Start(ctx context.Context) error {
	if err := p.Launch(); err != nil {
		return err
	}
	return p.AwaitReady(ctx)
}

// Launch starts the broker without waiting.
func (p *Process) Launch() error {
	if p.cmd != nil {
		panic("BUG: a broker that lives is launched")
	}
	out, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }() // the child has its own
	command, err := p.shapedCommand()
	if err != nil {
		return err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	// The kernel kills the broker if this process dies.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd, p.exited = cmd, make(chan error, 1)
	go func(cmd *exec.Cmd, exited chan<- error) { exited <- cmd.Wait() }(p.cmd, p.exited)
	return nil
}

// AwaitReady waits until the broker serves clients.
func (p *Process) AwaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ReadyTimeout)
	defer cancel()
	for {
		if p.Ready(ctx) {
			return nil
		}
		select {
		case err := <-p.exited:
			how := p.cmd.ProcessState
			p.exited <- err
			return fmt.Errorf("the broker ended instead of starting (%v):\n%s", how, p.LogTail())
		case <-ctx.Done():
			return fmt.Errorf("the broker is not ready after %v:\n%s", ReadyTimeout, p.LogTail())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Ready checks once whether the broker serves clients. A node that is still catching up counts unless InSync is set, so that
// tests can strike it in that state.
func (p *Process) Ready(ctx context.Context) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Admin+"/readyz", nil)
	if err != nil {
		return false
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	reason, _ := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK || !p.InSync && strings.HasPrefix(string(reason), "catching up")
}

// Alive returns an error if the broker has ended by itself. A broker that is not started is no error.
func (p *Process) Alive() error {
	if p.cmd == nil {
		return nil
	}
	select {
	case err := <-p.exited:
		how := p.cmd.ProcessState
		p.exited <- err
		return fmt.Errorf("the broker ended by itself (%v):\n%s", how, p.LogTail())
	default:
		return nil
	}
}

// Running reports whether the broker was started and not ended since.
func (p *Process) Running() bool { return p.cmd != nil }

// Signal sends a signal to the running broker, such as SIGSTOP and SIGCONT.
func (p *Process) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Kill ends the broker with SIGKILL. If it is not running, Kill does nothing.
func (p *Process) Kill() error {
	if p.cmd == nil {
		return nil
	}
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.exited // the error is that the process was killed
	p.cmd = nil
	return nil
}

// Terminate ends the broker with SIGTERM and returns how long that took. It fails if the exit code is not 0 or the
// broker exceeds EndTimeout.
func (p *Process) Terminate() (time.Duration, error) {
	began := time.Now()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	select {
	case err := <-p.exited:
		p.cmd = nil
		if err != nil {
			return 0, fmt.Errorf("SIGTERM: the broker ended with %w:\n%s", err, p.LogTail())
		}
		return time.Since(began), nil
	case <-time.After(EndTimeout):
		_ = p.cmd.Process.Signal(syscall.SIGQUIT) // makes the broker print the stacks of its goroutines
		time.Sleep(time.Second)
		return 0, errors.Join(fmt.Errorf("SIGTERM: the broker is still there after %v; its stacks are in %s:\n%s", EndTimeout, p.LogFile, p.LogTail()), p.Kill())
	}
}

// Memory returns the peak of the running broker's resident memory in bytes; 0 if it has ended.
func (p *Process) Memory() int64 {
	_, peak, _ := machine.ProcessMemory(p.cmd.Process.Pid)
	return peak
}

// logTailBytes is how much of the broker's log an error shows.
const logTailBytes = 4 << 10

// LogTail returns the end of the broker's output.
func (p *Process) LogTail() string {
	text, err := os.ReadFile(p.LogFile)
	if err != nil {
		return err.Error()
	}
	if len(text) > logTailBytes {
		text = text[len(text)-logTailBytes:]
	}
	return string(text)
}
