package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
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
	LogFile string   // the output of all runs is appended here; "" keeps only the end of the current run's, as Spawn does
	Admin   string   // host:port of /readyz
	Kafka   string   // without Admin, the broker is ready when this host:port accepts connections
	InSync  bool     // a node that is still catching up does not count as ready

	Watch    func(line string) // without LogFile, it gets each line of the log; may be nil
	Patience time.Duration     // time limit for a start; 0 means ReadyTimeout

	run *Child // nil before the first start, and after Kill and Terminate
}

// BootstrapArgs returns the command and the flags with which a node forms a new cluster. addresses has the cluster ports of the
// nodes 1, 2 and so on.
func BootstrapArgs(id int, addresses []string) []string {
	var peers []string
	for i, address := range addresses {
		if i+1 != id {
			peers = append(peers, fmt.Sprintf("%d@%s", i+1, address))
		}
	}
	return []string{"raft-cluster", "--raft-addr", addresses[id-1], "--peers", strings.Join(peers, ","), "--bootstrap"}
}

// Child returns the current run, or nil unless Running reports true.
func (p *Process) Child() *Child { return p.run }

// Start starts the broker and waits until it serves clients.
func (p *Process) Start(ctx context.Context) error {
	if err := p.Launch(); err != nil {
		return err
	}
	return p.AwaitReady(ctx)
}

// Launch starts the broker without waiting.
func (p *Process) Launch() (err error) {
	if p.run != nil && !p.run.exited() {
		panic("BUG: a broker that lives is launched")
	}
	if p.LogFile == "" {
		p.run, err = Spawn(nil, p.Watch, p.Command[0], p.Command[1:]...)
		return err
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
	c := newChild(command[0], command[1:])
	c.cmd.Stdout, c.cmd.Stderr = out, out
	p.run, err = c.start()
	return err
}

// AwaitReady waits until the broker serves clients.
func (p *Process) AwaitReady(ctx context.Context) error {
	patience := cmp.Or(p.Patience, ReadyTimeout)
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if p.Ready(ctx) {
			return nil
		}
		select {
		case <-p.run.done:
			return fmt.Errorf("the broker ended instead of starting (%v):\n%s", p.run.cmd.ProcessState, p.LogTail())
		case <-ctx.Done():
			return fmt.Errorf("the broker is not ready after %v:\n%s", patience, p.LogTail())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Ready checks once whether the broker serves clients. A node that is still catching up counts unless InSync is set, so that
// tests can strike it in that state.
func (p *Process) Ready(ctx context.Context) bool {
	if p.Admin == "" {
		c, err := net.DialTimeout("tcp", p.Kafka, time.Second)
		return err == nil && c.Close() == nil
	}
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
	if p.run == nil || !p.run.exited() {
		return nil
	}
	return fmt.Errorf("the broker ended by itself (%v):\n%s", p.run.cmd.ProcessState, p.LogTail())
}

// Running reports whether the broker was started and not ended since.
func (p *Process) Running() bool { return p.run != nil }

// Signal sends a signal to the running broker, such as SIGSTOP and SIGCONT.
func (p *Process) Signal(s syscall.Signal) error { return p.run.cmd.Process.Signal(s) }

// Kill ends the broker with SIGKILL. If it is not running, Kill does nothing.
func (p *Process) Kill() error {
	if p.run == nil {
		return nil
	}
	if err := p.Signal(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.run.done
	p.run = nil
	return nil
}

// Terminate ends the broker with SIGTERM and returns how long that took. It fails if the exit code is not 0 or the
// broker exceeds EndTimeout.
func (p *Process) Terminate() (time.Duration, error) {
	began := time.Now()
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	select {
	case <-p.run.done:
		defer func() { p.run = nil }()
		if err := p.run.err; err != nil {
			return 0, fmt.Errorf("SIGTERM: the broker ended with %w:\n%s", err, p.LogTail())
		}
		return time.Since(began), nil
	case <-time.After(EndTimeout):
		p.run.Signal(syscall.SIGQUIT) // makes the broker print the stacks of its goroutines
		time.Sleep(time.Second)
		return 0, errors.Join(fmt.Errorf("SIGTERM: the broker is still there after %v; its stacks are in %s:\n%s", EndTimeout, p.LogFile, p.LogTail()), p.Kill())
	}
}

// Memory returns the peak of the running broker's resident memory in bytes; 0 if it has ended.
func (p *Process) Memory() int64 {
	_, peak, _ := machine.ProcessMemory(p.run.PID())
	return peak
}

// LogTail returns the end of the broker's output.
func (p *Process) LogTail() string {
	if p.LogFile == "" && p.run != nil {
		return p.run.Tail()
	}
	text, err := os.ReadFile(p.LogFile)
	if err != nil {
		return err.Error()
	}
	if len(text) > tailMax {
		text = text[len(text)-tailMax:]
	}
	return string(text)
}
