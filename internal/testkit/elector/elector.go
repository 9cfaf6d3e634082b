package elector

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"millrace/internal/testkit/teardown"
)

// TickMillis and ElectionTicks are for the raft.Cluster of the nodes: an election timeout of 5 to 10 seconds.
const (
	TickMillis    = 10
	ElectionTicks = 500
)

const (
	lookEvery = 10 * time.Millisecond
	// electionTime is how long an election or a handover may take before the Elector starts another. It doubles with each try.
	electionTime = 500 * time.Millisecond
)

// Node is a *raft.Node. A closed one neither leads nor campaigns.
type Node interface {
	Leads() bool
	Campaign(context.Context) bool
}

// Elector watches the nodes of one cluster.
type Elector struct {
	mu    sync.Mutex
	nodes []Node
}

// Start returns an Elector that runs until the test has ended.
func Start(t testing.TB) *Elector {
	e := &Elector{}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { e.run(ctx) })
	teardown.Add(t, func() { cancel(); running.Wait() })
	return e
}

// Watch adds a node that has been opened.
func (e *Elector) Watch(n Node) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.nodes = append(e.nodes, n)
}

func (e *Elector) run(ctx context.Context) {
	var due time.Time
	patience, turn := electionTime, 0
	for looks := time.Tick(lookEvery); ctx.Err() == nil; <-looks {
		e.mu.Lock()
		nodes := slices.Clone(e.nodes)
		e.mu.Unlock()
		switch {
		case slices.ContainsFunc(nodes, Node.Leads):
			due, patience = time.Now().Add(electionTime), electionTime
		case len(nodes) > 0 && !time.Now().Before(due):
			// The nodes take turns, because one whose log is behind cannot win.
			if turn++; nodes[turn%len(nodes)].Campaign(ctx) {
				due, patience = time.Now().Add(patience), 2*patience
			}
		}
	}
}
