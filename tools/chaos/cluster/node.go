package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"millrace/tools/testkit/process"
)

// Node is one node of a cluster.
type Node struct {
	ID     int
	Kafka  string // host:port
	Admin  string
	Volume *Volume
	*process.Process
	Renewals int // calls of Renew

	binary, other string // binaries; other is "" if there is only one version
	paused        bool
}

func (n *Node) String() string { return fmt.Sprintf("node %d", n.ID) }

// Start starts the process and waits until it serves clients.
func (n *Node) Start(ctx context.Context) error {
	if err := n.Launch(); err != nil {
		return err
	}
	return n.AwaitReady(ctx)
}

// Launch starts the process. If there are two versions, it alternates between them.
func (n *Node) Launch() error {
	if n.other != "" {
		n.Command[slices.Index(n.Command, n.binary)] = n.other
		n.binary, n.other = n.other, n.binary
	}
	return n.Process.Launch()
}

// Pause suspends the process.
func (n *Node) Pause() error {
	n.paused = true
	return n.Signal(syscall.SIGSTOP)
}

// Resume continues a paused process.
func (n *Node) Resume() error {
	n.paused = false
	return n.Signal(syscall.SIGCONT)
}

// Revive makes the node run, whichever fault it had: it resumes a paused process and starts a dead one.
func (n *Node) Revive(ctx context.Context) error {
	if n.Running() && n.paused {
		return n.Resume()
	}
	if n.Running() {
		if n.Alive() == nil {
			return nil
		}
		if err := n.Kill(); err != nil { // reaps the process
			return err
		}
	}
	n.paused = false
	return n.Start(ctx)
}

// Renew removes the data of a dead node. From now on the node joins the cluster instead of forming it.
func (n *Node) Renew() error {
	n.Renewals++
	for i, arg := range n.Command {
		if arg == "--bootstrap" {
			n.Command[i] = "--join"
		}
	}
	err := os.RemoveAll(n.Volume.WAL())
	for _, dir := range n.Volume.Dirs() {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}
