package broker

import (
	"millrace/broker/coordinator/group"
	"millrace/broker/monitor/overview"
)

// newOverview must be called when the partitions and the coordinators exist.
func (b *Broker) newOverview() *overview.Collector {
	return overview.New(overview.Options{
		Meta: b.meta, Member: b.member, Partitions: b.partitions, Config: b.conf, Now: b.now, Counters: b.counters, Producers: b.producers, Clients: b.clients,
		Coordinators: func(visit func(*group.Machine)) {
			for _, c := range b.coordinators.GroupCoordinators() {
				c.View(visit)
			}
		},
	})
}

// Overview returns the collector of the cluster's state, for the admin page.
func (b *Broker) Overview() *overview.Collector { return b.overview }

func (b *Broker) counters() overview.Counters {
	net := b.net.Stats()
	c := overview.Counters{
		Uptime: b.clock.Elapsed(), BytesIn: net.BytesIn, BytesOut: net.BytesOut, Requests: net.Frames,
		Connections: int64(net.Conns), FreeBytes: int64(b.dirs.Home().FreeBytes()),
	}
	for _, dir := range b.dirs.List() {
		if free, _, err := dir.Space(); err == nil {
			c.DataFreeBytes += free
		}
	}
	c.Produces, c.ProduceTime = b.produceLatency()
	for _, s := range b.dirs.Stats().Shards {
		c.DiskBytes += s.WALBytes + s.SegmentBytes + s.CheckpointBytes
	}
	return c
}
