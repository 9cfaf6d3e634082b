package membership

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"millrace/raft/calls"
)

// checkProtocols ends the start if a listener of the same name has another protocol on another broker. Brokers
// redirect clients to the listener of the same name, so that these clients would fail. Brokers that do not answer are
// ignored.
func (c *clustered) checkProtocols(ctx context.Context) error {
	var others []int32
	for _, b := range c.meta.Image().SortedBrokers() {
		if b.ID != c.o.NodeID && !b.Fenced {
			others = append(others, b.ID)
		}
	}
	protocols, _ := protocolsMethod.CallAll(ctx, c.meta, others, calls.None{})
	for _, id := range others {
		theirs := protocols[id]
		for _, name := range slices.Sorted(maps.Keys(theirs)) {
			if ours := c.o.Protocols[name]; ours != "" && ours != theirs[name] {
				return fmt.Errorf("listener %s speaks %s here and %s on broker %d, and clients are sent from one to the other: "+
					"give it the same protocol everywhere, or give the new one a listener of its own name beside the old one", name, ours, theirs[name], id)
			}
		}
	}
	return nil
}
