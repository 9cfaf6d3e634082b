package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"millrace/internal/testkit/powercut"
	"millrace/internal/testkit/process"
)

// Options are the options of New.
type Options struct {
	Binary     string
	Other      string // binary of another version: each node starts with it first, and changes the version at each further start
	Dir        string // directory for data and logs
	Nodes      int    // 1 means a standalone broker
	Racks      bool   // see RackOf
	Namespaces bool   // a network namespace for each node; needs a process that Isolate started
	Disks      bool   // a disk for each node
	LogDisk    bool   // the WAL has a directory of its own, and with Disks a disk
	DataDirs   int    // of each node; 0 means 1
	Relays     bool   // clients reach the nodes through relays that delay Produce requests; not with Namespaces
	Seed       uint64 // of the relays
	Args       []string
}

// Cluster has the nodes of one cluster.
type Cluster struct {
	Nodes         []*Node
	process.Group // the processes of Nodes
	binary        string
	relays        []net.Listener
	*network      // nil if all nodes are on loopback
}

// New returns a cluster whose nodes are not started.
func New(o Options) (c *Cluster, err error) {
	if o.Disks {
		if err := powercut.Available(); err != nil {
			return nil, err
		}
	}
	c = &Cluster{binary: o.Binary}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	if o.Namespaces {
		if c.network, err = newNetwork(o.Nodes); err != nil {
			return c, err
		}
	}
	free, err := process.FreeAddresses(4 * o.Nodes)
	if err != nil {
		return c, err
	}
	raft := make([]string, o.Nodes)
	for i := range o.Nodes {
		dir := filepath.Join(o.Dir, fmt.Sprintf("node-%d", i+1))
		n := &Node{Process: &process.Process{ID: i + 1, Binary: o.Binary, Other: o.Other, LogFile: dir + ".log"}}
		if n.Volume, err = newVolume(dir, o.Disks, o.LogDisk); err != nil {
			return c, err
		}
		n.Volume.further = max(o.DataDirs-1, 0)
		c.Nodes, c.Group, n.DataDirs = append(c.Nodes, n), append(c.Group, n.Process), n.Volume.Dirs()
		host := "127.0.0.1"
		n.Kafka, n.Admin, raft[i] = free[3*i], free[3*i+1], free[3*i+2]
		if o.Namespaces {
			host, n.Wrapper = hostOf(n.ID), []string{"nsenter", "--net=/run/netns/" + c.namespace(n.ID)}
			n.Kafka, n.Admin, raft[i] = host+":9092", host+":9643", host+":"+clusterPort
		}
		n.listens = []string{n.Kafka, raft[i]}
		n.AddArgs("--advertised-addr", host, "--bind-addr", host)
		if o.LogDisk {
			n.AddArgs("--wal-dir", n.Volume.WAL())
		}
		if o.Racks {
			n.Rack = RackOf(n.ID, o.Nodes)
			if err := os.WriteFile(dir+".properties", []byte("broker.rack="+n.Rack+"\n"), 0o600); err != nil {
				return c, err
			}
			n.AddArgs("--config", dir+".properties")
		}
		n.AddArgs(o.Args...)
	}
	for i, n := range c.Nodes {
		if o.Nodes > 1 {
			n.Mode = process.BootstrapArgs(n.ID, raft)
		}
		if o.Relays {
			if err := c.addRelay(n, free[3*o.Nodes+i], o.Seed); err != nil {
				return c, err
			}
		}
	}
	return c, nil
}

// The two racks of a cluster.
const (
	LargeRack = "a"
	SmallRack = "b"
)

// RackOf returns the rack of a node. The last nodes are in SmallRack, as many as the quorum can lose.
func RackOf(id, nodes int) string {
	if id > nodes/2+1 {
		return SmallRack
	}
	return LargeRack
}

// Revive makes all nodes run, whichever faults they had.
func (c *Cluster) Revive(ctx context.Context) error {
	return c.Each(func(p *process.Process) error { return c.Nodes[p.ID-1].Revive(ctx) })
}

// Kill kills all nodes at once.
func (c *Cluster) Kill() error { return c.Each((*process.Process).Kill) }

// Terminate stops the nodes cleanly, one after the other, so that each can transfer its leaderships.
func (c *Cluster) Terminate() error {
	for _, n := range c.Nodes {
		if _, err := n.Terminate(); err != nil {
			return fmt.Errorf("%v: %w", n, err)
		}
	}
	return nil
}

// PeakMemory returns the highest peak of resident memory among the running nodes, in bytes.
func (c *Cluster) PeakMemory() (peak int64) {
	for _, n := range c.Nodes {
		if n.Running() {
			peak = max(peak, n.Memory())
		}
	}
	return peak
}

// Operate retries `millrace cluster` with these arguments until it succeeds or ctx ends.
func (c *Cluster) Operate(ctx context.Context, args ...string) error {
	var admins []string
	for _, n := range c.Nodes {
		admins = append(admins, n.Admin)
	}
	args = append([]string{"cluster", "--admin-addr", strings.Join(admins, ",")}, args...)
	for {
		out, err := exec.CommandContext(ctx, c.binary, args...).CombinedOutput()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("millrace %s: %w: %s", strings.Join(args, " "), err, out)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// Seeds returns the bootstrap servers for clients.
func (c *Cluster) Seeds() []string {
	var seeds []string
	for _, n := range c.Nodes {
		seeds = append(seeds, n.Kafka)
	}
	return seeds
}

// Namespaces reports whether connections between nodes can be cut.
func (c *Cluster) Namespaces() bool { return c.network != nil }

// Disks reports whether power can be cut.
func (c *Cluster) Disks() bool { return len(c.Nodes[0].Volume.disks) > 0 }

// Disturb delays or drops packets that a node sends, until calm is called. calm must be called once.
func (c *Cluster) Disturb(node int, t Trouble) (calm func() error, err error) {
	d, err := newDetour(node, t)
	if err != nil {
		return nil, err
	}
	return d.close, nil
}

// Close kills all nodes and removes mounts and namespaces. It keeps the data, except on disks.
func (c *Cluster) Close() error {
	err := c.Kill()
	for _, l := range c.relays {
		err = errors.Join(err, l.Close())
	}
	for _, n := range c.Nodes {
		if n.Volume != nil {
			err = errors.Join(err, n.Volume.Release())
		}
	}
	if c.network != nil {
		err = errors.Join(err, c.close())
	}
	return err
}
