package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// node is one broker of a system. It can be stopped and started again with the same data.
type node struct {
	id    int32
	addr  string // address for clients
	admin string // address of the admin server; "" for other systems
	dir   string

	name, path string // name and path of the program
	args       []string
	watch      func(line string) // gets the log; may be nil
	proc       *child            // nil before the first start
}

// readyTimeout is enough for three Java virtual machines on two busy cores.
const readyTimeout = 3 * time.Minute

// start starts the program without waiting until the broker is ready.
func (n *node) start(ctx context.Context) error {
	p, err := launch(ctx, n.name, nil, n.watch, n.path, n.args...)
	if err == nil {
		n.proc = p
	}
	return err
}

// ready waits until the broker is ready.
func (n *node) ready(ctx context.Context) error {
	deadline := time.Now().Add(readyTimeout)
	for time.Now().Before(deadline) {
		if !n.proc.alive() {
			return fmt.Errorf("it ended: %s", n.proc.tail.text())
		}
		if err := n.probe(); err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return fmt.Errorf("not ready after %v: %s", readyTimeout, n.proc.tail.text())
}

func (n *node) probe() error {
	if n.admin != "" {
		resp, err := http.Get("http://" + n.admin + "/readyz")
		if err != nil {
			return err
		}
		reason, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK && !strings.HasPrefix(string(reason), "catching up") { // it serves clients then
			return errors.New(resp.Status)
		}
		return nil
	}
	c, err := net.DialTimeout("tcp", n.addr, time.Second)
	if err == nil {
		_ = c.Close()
	}
	return err
}

// get returns a page of the admin server.
func (n *node) get(path string, timeout time.Duration) ([]byte, error) {
	client := http.Client{Timeout: timeout}
	resp, err := client.Get("http://" + n.admin + path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	return io.ReadAll(resp.Body)
}
