package broker

import (
	"context"
	"time"

	"millrace/broker/monitor/producers"
	"millrace/broker/protocol/wire"
)

// newWatcher must be called when the shards have their drivers.
func (b *Broker) newWatcher() *producers.Watcher {
	o := producers.Options{NodeID: b.nodeID, Loops: b.net.Loops(), Stats: b.dirs.Stats, Partitions: func(topic string) int {
		if t := b.meta.Image().Topic(topic); t != nil {
			return t.Partitions.Len()
		}
		return 0
	}}
	for _, d := range b.drivers {
		o.Shards = append(o.Shards, d.shard)
	}
	return producers.New(o)
}

// watchProducers watches the cluster for a request, whose worker does not count meanwhile.
func (b *Broker) watchProducers(ctx context.Context, length time.Duration) (report *producers.Report, err error) {
	b.workers.Waiting(ctx, func() { report, err = b.overview.WatchProducers(ctx, length) })
	return report, err
}

// Trace implements produce.Conn.
func (c *produceConn) Trace(frame []byte, version, acks int16, throttle time.Duration) *producers.Trace {
	if !c.b.producers.Watched() {
		return nil
	}
	s, r := c.s, wire.NewReader(frame)
	if id := wire.ReadHeaderStart(&r).ClientID; s.clientID != string(id) {
		s.clientID = string(id)
	}
	return c.b.producers.Begin(producers.Request{
		Client:     producers.Client{ClientID: s.clientID, User: s.principal.Name, Host: s.host, Software: s.software, Version: s.softwareVersion},
		Connection: s.conn.ID(), Loop: c.loop.Index(), Version: version, Acks: acks, InFlight: s.under, Throttle: throttle,
	})
}
