package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"millrace/broker/config"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

// checkProtocols ends the start if a listener of the same name has another protocol on another broker. Brokers
// redirect clients to the listener of the same name, so that these clients would fail. Brokers that do not answer are
// ignored, unless their release is too far from this one.
func (c *clustered) checkProtocols(ctx context.Context) error {
	var others []int32
	for _, b := range c.meta.Image().SortedBrokers() {
		if b.ID != c.o.NodeID && !b.Fenced {
			others = append(others, b.ID)
		}
	}
	protocols, failed := protocolsMethod.CallAll(ctx, c.meta, others, calls.None{})
	for _, id := range others {
		if transport.WrongRelease(failed[id]) {
			return failed[id]
		}
		theirs := protocols[id]
		for _, name := range slices.Sorted(maps.Keys(theirs)) {
			if ours := c.o.Protocols[name]; ours != "" && ours != theirs[name] {
				return fmt.Errorf("listener %s speaks %s here and %s on broker %d, and clients are sent from one to the other: "+
					"give it the same protocol everywhere, or give the new one a listener of its own name beside the old one", name, ours, theirs[name], id)
			}
		}
	}
	return checkNotOpenAlone(c.o.Protocols, protocols)
}

// checkNotOpenAlone ends the start of a broker that would be the only one to serve clients without TLS or SASL, and has no other
// listener. No client of the cluster can use such a broker: it has lost its configuration, and would serve all topics to anyone.
func checkNotOpenAlone(ours map[string]string, others map[int32]map[string]string) error {
	plaintext := func(protocols map[string]string) (n int) {
		for _, p := range protocols {
			if p == config.Plaintext.String() {
				n++
			}
		}
		return n
	}
	secured := 0
	for _, theirs := range others {
		if plaintext(theirs) > 0 {
			return nil
		}
		secured += len(theirs)
	}
	if secured == 0 || plaintext(ours) < len(ours) {
		return nil
	}
	return errors.New("the other brokers require TLS or SASL on every listener, and this one on none, so it would open the cluster to anyone: " +
		"start it with their --config or --secure. To open the cluster on purpose, first add a PLAINTEXT listener beside the secured one")
}
