package qemu

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
)

// Machine is a running emulator. Its methods must be called by one goroutine.
type Machine struct {
	// Port is the host's end of the guest's virtio-serial port. Reads fail when the machine has ended.
	Port io.ReadWriteCloser

	process *os.Process
	monitor *os.File
	ended   chan struct{}
}

// Start starts a machine. The emulator's own messages go to the console's file too.
func Start(c Config) (*Machine, error) {
	console, err := os.OpenFile(c.Console, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer func() { _ = console.Close() }()
	port, theirPort, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer func() { _ = theirPort.Close() }()
	monitor, theirMonitor, err := socketPair()
	if err != nil {
		return nil, errors.Join(err, port.Close())
	}
	defer func() { _ = theirMonitor.Close() }()

	cmd := exec.Command(Program(c.Arch), c.args()...)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = console, console, []*os.File{theirPort, theirMonitor}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, port.Close(), monitor.Close())
	}
	m := &Machine{Port: port, process: cmd.Process, monitor: monitor, ended: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // the console's file has the reason
		close(m.ended)
	}()
	return m, nil
}

func socketPair() (ours, theirs *os.File, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	return os.NewFile(uintptr(fds[0]), "qemu"), os.NewFile(uintptr(fds[1]), "host"), nil
}

// Ended is closed when the emulator has exited, which it does when the guest powers off or reboots.
func (m *Machine) Ended() <-chan struct{} { return m.ended }

// Kill ends the machine at once, if it still runs, and releases its connections.
func (m *Machine) Kill() {
	_ = m.process.Kill()
	<-m.ended
	_, _ = m.Port.Close(), m.monitor.Close()
}

// Unplug begins to remove a disk from its slot. The guest's kernel completes that some seconds later, whatever is
// mounted. It can be called once for a machine.
func (m *Machine) Unplug(serial string) error {
	if _, err := fmt.Fprintf(m.monitor, `{"execute": "qmp_capabilities"} {"execute": "device_del", "arguments": {"id": %q}}`, serial); err != nil {
		return err
	}
	for replies, pending := json.NewDecoder(m.monitor), 2; pending > 0; {
		var reply struct{ Return, Error json.RawMessage } // the greeting and events have neither
		if err := replies.Decode(&reply); err != nil {
			return fmt.Errorf("QEMU's monitor: %w", err)
		}
		if reply.Error != nil {
			return fmt.Errorf("unplug %s: %s", serial, reply.Error)
		}
		if reply.Return != nil {
			pending--
		}
	}
	return nil
}
