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
	"path/filepath"
	"slices"
	"strconv"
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

// Process is a broker that can run several times. Its methods must be called by one goroutine, except for Get. Admin and LogFile do not change.
type Process struct {
	// If Binary is set, the broker is a node of Millrace, and each launch makes Command from these fields and the addresses.
	Binary   string
	Other    string   // another version's binary, which changes places with Binary before each launch; may be ""
	ID       int      // 0 leaves the id to Args or to the default
	Dir      string   // directory for the node's files
	DataDirs []string // nil means "data" in Dir
	Mode     []string // the command with its own flags; nil means standalone
	Args     []string // further flags, which override the others
	Wrapper  []string // a program that executes the binary, such as nsenter, with its arguments

	Command []string // the program and its arguments
	LogFile string   // the output of all runs is appended here; "" keeps only the end of the current run's, as Spawn does
	Admin   string   // host:port of /readyz
	Kafka   string   // host:port for clients; without Admin, the broker is ready when it accepts connections
	InSync  bool     // a node that is still catching up does not count as ready

	Watch       func(line string) // without LogFile, it gets each line of the log; may be nil
	Patience    time.Duration     // time limit for a start; 0 means ReadyTimeout
	EndPatience time.Duration     // time limit for Terminate; 0 means EndTimeout

	run    *Child // nil before the first start, and after Kill and Terminate
	paused bool   // run is suspended
}

// command returns the command line of a node of Millrace.
func (p *Process) command() []string {
	mode, dirs := p.Mode, p.DataDirs
	if mode == nil {
		mode = []string{"standalone"}
	}
	if dirs == nil {
		dirs = []string{filepath.Join(p.Dir, "data")}
	}
	command := slices.Concat(p.Wrapper, []string{p.Binary}, mode, []string{"--data-dir", strings.Join(dirs, ","), "--admin-addr", p.Admin})
	if p.ID != 0 {
		command = append(command, "--node-id", strconv.Itoa(p.ID))
	}
	if _, port, err := net.SplitHostPort(p.Kafka); err == nil {
		command = append(command, "--kafka-port", port)
	}
	return append(command, p.Args...)
}

// AddArgs appends flags to Args.
func (p *Process) AddArgs(args ...string) { p.Args = append(p.Args, args...) }

func (p *Process) String() string { return fmt.Sprintf("node %d", p.ID) }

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
	if p.paused = false; p.Other != "" {
		p.Binary, p.Other = p.Other, p.Binary
	}
	if p.Binary != "" {
		p.Command = p.command()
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
	reason, err := p.get(ctx, "/readyz")
	return err == nil || !p.InSync && strings.HasPrefix(string(reason), "catching up")
}

// Get returns a page of the admin server. If its status is not 200, Get returns an error too.
func (p *Process) Get(path string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return p.get(ctx, path)
}

func (p *Process) get(ctx context.Context, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Admin+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // nothing was written
	page, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = errors.New(resp.Status)
	}
	return page, err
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

// Signal sends a signal to the running broker.
func (p *Process) Signal(s syscall.Signal) error { return p.run.cmd.Process.Signal(s) }

// Pause suspends the running broker.
func (p *Process) Pause() error {
	p.paused = true
	return p.Signal(syscall.SIGSTOP)
}

// Resume continues the broker if it is paused.
func (p *Process) Resume() error {
	if !p.paused || p.run == nil {
		return nil
	}
	p.paused = false
	return p.Signal(syscall.SIGCONT)
}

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
// broker exceeds EndPatience.
func (p *Process) Terminate() (time.Duration, error) {
	began, patience := time.Now(), cmp.Or(p.EndPatience, EndTimeout)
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
	case <-time.After(patience):
		p.run.Signal(syscall.SIGQUIT) // makes the broker print the stacks of its goroutines
		time.Sleep(time.Second)
		return 0, errors.Join(fmt.Errorf("SIGTERM: the broker is still there after %v; its stacks are in %s:\n%s", patience, p.LogFile, p.LogTail()), p.Kill())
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
