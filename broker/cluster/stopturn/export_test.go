package stopturn

import (
	"context"

	"millrace/raft"
)

// The responses, for the tests that start brokers.
const (
	Waiting = waiting
	Going   = going
)

// IntentOf asks another node for its intent.
func IntentOf(ctx context.Context, meta *raft.Node, node int32) intent {
	return (&turn{meta: meta, self: meta.NodeID()}).askOthers(ctx)[node]
}
