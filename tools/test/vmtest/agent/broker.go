package agent

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// broker is a broker that runs as a child of the agent.
type broker struct {
	cmd   *exec.Cmd
	log   bytes.Buffer // must not be read before ended is closed
	ended chan struct{}
}

// StartBroker runs a command, and waits until it is ready for clients. Its log goes to the console.
func (a *Agent) StartBroker(command []string, _ *None) error {
	if a.broker != nil {
		return errors.New("a broker is running already")
	}
	fmt.Fprintf(a.console, "+ %s &\n", strings.Join(command, " "))
	b := &broker{cmd: exec.Command(command[0], command[1:]...), ended: make(chan struct{})}
	b.cmd.Stderr = io.MultiWriter(&b.log, a.console)
	if err := b.cmd.Start(); err != nil {
		return err
	}
	go func() {
		_ = b.cmd.Wait() // ProcessState has the result
		close(b.ended)
	}()
	a.broker = b
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		if err := b.alive(); err != nil {
			return err
		}
		if _, err := get("/readyz"); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// KillBroker ends the broker with SIGKILL. It fails if the broker has ended by itself.
func (a *Agent) KillBroker(None, *None) error {
	_, err := a.endBroker(syscall.SIGKILL)
	return err
}

// StopBroker ends the broker with SIGTERM. It fails unless the exit code is 0.
func (a *Agent) StopBroker(None, *None) error {
	b, err := a.endBroker(syscall.SIGTERM)
	if err == nil && !b.cmd.ProcessState.Success() {
		return b.failure()
	}
	return err
}

func (a *Agent) endBroker(signal syscall.Signal) (*broker, error) {
	b := a.broker
	if b == nil {
		return nil, errors.New("no broker is running")
	}
	a.broker = nil
	if err := errors.Join(b.alive(), b.cmd.Process.Signal(signal)); err != nil {
		return nil, err
	}
	<-b.ended
	return b, nil
}

// alive returns an error if the broker has ended. A nil broker stands for one that systemd runs.
func (b *broker) alive() error {
	if b == nil {
		return nil
	}
	select {
	case <-b.ended:
		return b.failure()
	default:
		return nil
	}
}

// failure describes the end of the broker with the last lines of its log.
func (b *broker) failure() error {
	lines := strings.Split(strings.TrimSpace(b.log.String()), "\n")
	return fmt.Errorf("the broker has ended (%v):\n%s", b.cmd.ProcessState, strings.Join(lines[max(0, len(lines)-5):], "\n"))
}
