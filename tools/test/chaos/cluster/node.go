package cluster

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"millrace/internal/testkit/process"
)

// Node is one node of a cluster.
type Node struct {
	*process.Process
	Volume   *Volume
	Rack     string // empty in a cluster without racks
	Renewals int    // calls of Renew

	listens []string // the process's addresses for clients and for other nodes
}

// Revive makes the node run, whichever fault it had: it resumes a paused process and starts a dead one.
func (n *Node) Revive(ctx context.Context) error {
	if n.Running() && n.Alive() == nil {
		return n.Resume()
	}
	return n.Start(ctx)
}

// SteppedBack reports whether the node says that it has stepped back because of its disk.
func (n *Node) SteppedBack() bool {
	metrics, err := n.Get("/metrics", 2*time.Second)
	return err == nil && bytes.Contains(metrics, []byte("\nmillrace_stepped_back 1\n"))
}

// Renew removes the data of a dead node. From now on the node joins the cluster instead of forming it.
func (n *Node) Renew() error {
	n.Renewals++
	if i := slices.Index(n.Mode, "--bootstrap"); i >= 0 {
		n.Mode[i] = "--join"
	}
	err := os.RemoveAll(n.Volume.WAL())
	for _, dir := range n.Volume.Dirs() {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}
