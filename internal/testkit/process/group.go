package process

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// Group has the nodes of a cluster, or one standalone broker.
type Group []*Process

// Each calls do for all nodes concurrently. Its error names the nodes that failed.
func (g Group) Each(do func(*Process) error) error {
	errs := make([]error, len(g))
	var wait sync.WaitGroup
	for i, p := range g {
		wait.Go(func() {
			if err := do(p); err != nil {
				errs[i] = fmt.Errorf("%v: %w", p, err)
			}
		})
	}
	wait.Wait()
	return errors.Join(errs...)
}

// Start starts all nodes and waits until they are ready.
func (g Group) Start(ctx context.Context) error {
	return g.Each(func(p *Process) error { return p.Start(ctx) })
}

// Alive returns an error if a node has ended by itself.
func (g Group) Alive() error { return g.Each((*Process).Alive) }
