package agent

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/rpc"
	"os"
	"os/exec"
	"time"
)

// The broker under test has the default addresses.
const (
	kafkaAddress = "127.0.0.1:9092"
	adminAddress = "127.0.0.1:9644"
)

// None is the argument or the result of a call that has none.
type None bool

// Agent has the methods that the host calls, one at a time.
type Agent struct {
	console io.Writer
	broker  *broker // nil unless StartBroker has started one
	load    *load   // nil unless StartLoad has started one
}

// Serve sends one byte, which tells the host that the guest is up, and then serves its calls until the port closes.
func Serve(port io.ReadWriteCloser, console io.Writer) error {
	server := rpc.NewServer()
	if err := server.Register(&Agent{console: console}); err != nil {
		return err
	}
	// A write waits until the port is connected, while a read would return the end of the file.
	if _, err := port.Write([]byte{0}); err != nil {
		return err
	}
	server.ServeConn(port)
	return nil
}

// Shell runs a script with sh -e, and returns all that it printed. It fails unless the exit code is 0.
func (a *Agent) Shell(script string, output *string) error {
	fmt.Fprintf(a.console, "+ %s\n", script)
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	_, _ = a.console.Write(out)
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	*output = string(bytes.TrimSpace(out))
	return nil
}

// Read returns the content of a file.
func (a *Agent) Read(path string, content *string) error {
	text, err := os.ReadFile(path)
	*content = string(text)
	return err
}

// PageSize returns the size of the kernel's pages.
func (a *Agent) PageSize(_ None, size *int) error {
	*size = os.Getpagesize()
	return nil
}

// Metrics returns the broker's metrics.
func (a *Agent) Metrics(_ None, text *string) (err error) {
	*text, err = get("/metrics")
	return err
}

func get(path string) (string, error) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + adminAddress + path)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, resp.Status, body)
	}
	return string(body), err
}

// patience is the time limit of one step. An emulated guest on a busy host is a hundred times slower than a server.
const patience = 5 * time.Minute
