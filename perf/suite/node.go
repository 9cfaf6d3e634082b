package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"millrace/tools/testkit/process"
)

// node is one broker of a system. It can be stopped and started again with the same data. Only Millrace has an Admin address.
type node struct {
	process.Process
	id  int32
	dir string
}

// readyTimeout is enough for three Java virtual machines on two busy cores.
const readyTimeout = 3 * time.Minute

// addArgs appends flags to the command of a node.
func (n *node) addArgs(args ...string) { n.Command = append(n.Command, args...) }

// configure appends lines to the configuration file of a node.
func (n *node) configure(lines string) error {
	file := filepath.Join(n.dir, "server.properties")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, lines...), 0o600)
}

// stopTimeout is how long a broker may take for a graceful shutdown.
const stopTimeout = 2 * time.Minute

// terminate shuts a node down gracefully.
func (n *node) terminate(ctx context.Context) error {
	n.Child().Stop(stopTimeout)
	return n.Child().Wait(ctx)
}

// get returns a page of the admin server.
func (n *node) get(path string, timeout time.Duration) ([]byte, error) {
	client := http.Client{Timeout: timeout}
	resp, err := client.Get("http://" + n.Admin + path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	return io.ReadAll(resp.Body)
}
