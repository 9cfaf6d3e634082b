package broker

import (
	"context"

	"millrace/broker/cluster/heal"
	"millrace/broker/cluster/membership"
	"millrace/internal/cadence"
)

// openHealer starts the search for damage and its repair, once the partitions have applied their first image.
func (b *Broker) openHealer() {
	b.healer.Open(heal.Options{
		NodeID: b.nodeID, Dirs: b.dirs, FS: b.homeFS, Partitions: b.partitions, Image: b.meta.Image, Propose: b.view.Propose,
		Call: heal.OverPort(b.meta), Fail: b.fail, Logger: b.log, Now: b.now, Pause: cadence.Sleep,
	})
	b.healer.Serve(b.meta)
}

// StartVerification starts a check of stored records on the nodes of the cluster.
func (b *Broker) StartVerification(ctx context.Context, r membership.VerifyRequest) (membership.Verification, error) {
	return b.healer.StartVerification(ctx, r)
}

// Verification returns the state of that check on some nodes.
func (b *Broker) Verification(ctx context.Context, id string, nodes []int32) membership.Verification {
	return b.healer.Verification(ctx, id, nodes)
}
