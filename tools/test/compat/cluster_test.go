package compat

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// newCluster starts three nodes with the same flags, and waits until all of them serve clients.
func newCluster(t *testing.T, flags ...string) []*server {
	t.Helper()
	return newClusterOf(t, 3, flags...)
}

func newClusterOf(t *testing.T, voters int, flags ...string) []*server {
	t.Helper()
	nodes := make([]*server, voters)
	var peers []string
	for i := range nodes {
		n := &server{t: t, command: "raft-cluster", addr: freeAddress(t), admin: freeAddress(t), dir: t.TempDir()}
		_, port, _ := net.SplitHostPort(n.addr)
		raft := freeAddress(t)
		n.args = append([]string{"--node-id", fmt.Sprint(i + 1), "--kafka-port", port, "--raft-addr", raft, "--bootstrap"}, flags...)
		nodes[i], peers = n, append(peers, fmt.Sprintf("%d@%s", i+1, raft))
	}
	for _, n := range nodes {
		n.args = append(n.args, "--peers", strings.Join(peers, ","))
		n.launch()
		t.Cleanup(func() { n.stop() })
	}
	for _, n := range nodes {
		n.await()
	}
	return nodes
}

// inSync waits until no partition misses a replica: only then the next node may be restarted.
func inSync(t *testing.T, n *server) {
	t.Helper()
	deadline := time.Now().Add(readyTimeout)
	for {
		_, err := tryMillrace(t, "cluster", "status", "--check", "--data-dir", filepath.Join(n.dir, "data"))
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}
