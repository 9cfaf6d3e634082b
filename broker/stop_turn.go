package broker

import (
	"context"

	"millrace/broker/cluster/membership"
	"millrace/broker/cluster/stopturn"
)

// AwaitTurnToStop returns when the other nodes can do without this broker, or when ctx ends. The broker serves meanwhile.
// The caller must call Shutdown next. A broker that runs alone does not wait.
func (b *Broker) AwaitTurnToStop(ctx context.Context) {
	if b.opts.Cluster != nil {
		membership.WantsToStop(b.member)
		stopturn.Await(ctx, b.meta, b.opts.NodeID, b.log)
	}
}
