package overview

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"millrace/raft"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

// itemsPerCall keeps a call about partitions far below transport.MaxCallBytes.
const itemsPerCall = 20_000

// serve serves a method with a function that cannot fail, but may return an incomplete response once ctx has ended. Another node
// has stopped waiting by then, and a call of this node fails likewise.
func serve[Q, A any](meta *raft.Node, m calls.Method[Q, A], respond func(context.Context, Q) A) calls.Method[Q, A] {
	return m.Serve(meta, func(ctx context.Context, from transport.Identity, request Q) (A, error) {
		response := respond(ctx, request)
		if from.NodeID == meta.NodeID() {
			return response, ctx.Err()
		}
		return response, nil
	})
}

// callLeaders sends each node its items concurrently, and passes each item with its result to got, one at a time.
func callLeaders[Q, A any](ctx context.Context, meta *raft.Node, m calls.Method[[]Q, []A], items map[int32][]Q, got func(Q, A)) map[int32]error {
	var mu sync.Mutex // held while got runs
	_, failed := calls.Each(maps.Keys(items), func(node int32) (none calls.None, _ error) {
		for part := range slices.Chunk(items[node], itemsPerCall) {
			results, err := m.Call(ctx, meta, node, part)
			if err != nil {
				return none, err
			}
			if len(results) != len(part) {
				return none, fmt.Errorf("%d results for %d items", len(results), len(part))
			}
			mu.Lock()
			for i := range part {
				got(part[i], results[i])
			}
			mu.Unlock()
		}
		return none, nil
	})
	return failed
}

// missing returns a sentence for each node that did not report what.
func missing(failed map[int32]error, what string) (lines []string) {
	for _, node := range slices.Sorted(maps.Keys(failed)) {
		why := "does not respond"
		switch err := failed[node]; {
		case errors.Is(err, transport.ErrNoMethod):
			why = "is starting"
		case errors.Is(err, context.DeadlineExceeded):
			why = "did not respond in time"
		}
		lines = append(lines, fmt.Sprintf("node %d %s: %s are missing", node, why, what))
	}
	return lines
}
