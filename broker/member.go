package broker

import (
	"context"

	"millrace/broker/membership"
	"millrace/broker/replica"
	"millrace/raft"
)

// newMember creates the broker's part in the cluster. Package membership gets its functions as options.
func (b *Broker) newMember() membership.Member {
	protocols := map[string]string{}
	for _, l := range b.opts.Advertised {
		protocols[l.Name] = l.Protocol.String()
	}
	return membership.New(membership.Options{
		Cluster: b.opts.Cluster, NodeID: b.nodeID, DataDir: b.opts.DataDir, Config: b.conf, Logger: b.log,
		Opened: func(n *raft.Node) { b.meta = n },
		Fail:   b.fail,

		File: b.opts.Config, ClientHost: b.opts.Advertised[0].Host, Now: b.now, Elapsed: b.elapsed, Failure: b.ended,
		Applied: b.applied.get, AwaitApplied: b.applied.wait,
		Partitions: func() *replica.Set { return b.partitions },
		Propose:    b.propose, ProposeItems: b.proposeItems,
		CheckPorts: b.checkPorts, OpenListeners: b.openListeners, Protocols: protocols, Certificates: b.certificateDates,
		Clients: func() int { return int(b.net.Stats().Conns) },
		Go:      func(f func(context.Context)) { b.tickers.Go(func() { f(b.workers.ctx) }) },
	})
}

// Operator returns the functions for managing the cluster through this broker.
func (b *Broker) Operator() *membership.Operator { return b.member.Operator() }

// ended returns why the broker's service has ended, or nil.
func (b *Broker) ended() error {
	if err := b.failure.Load(); err != nil {
		return *err
	}
	return nil
}
