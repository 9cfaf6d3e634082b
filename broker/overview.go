package broker

import (
	"slices"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/txn"
	"millrace/broker/monitor/lag"
	"millrace/broker/monitor/overview"
)

// newOverview must be called when the partitions and the coordinators exist.
func (b *Broker) newOverview() *overview.Collector {
	return overview.New(overview.Options{
		Meta: b.meta, Member: b.member, Partitions: b.partitions, Config: b.conf, Now: b.now, Counters: b.counters, Producers: b.producers, Clients: b.clients,
		Transactions: b.openTransactions,
		Coordinators: func(visit func(*group.Machine)) {
			for _, c := range b.coordinators.GroupCoordinators() {
				c.View(visit)
			}
		},
	})
}

// openTransactions returns the transactions of some producers that this broker coordinates.
func (b *Broker) openTransactions(producers []int64) (open []lag.Transaction) {
	sorted, now := slices.Sorted(slices.Values(producers)), b.now()
	b.coordinators.ViewTransactions(func(m *txn.Machine) {
		m.EachOpen(func(id string, producer int64, start time.Time) {
			if _, asked := slices.BinarySearch(sorted, producer); asked {
				open = append(open, lag.Transaction{ProducerID: producer, ID: id, Open: now.Sub(start)})
			}
		})
	})
	return open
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
