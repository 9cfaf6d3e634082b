package overview

import (
	"context"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/broker/config"
	"millrace/broker/coordinator/group"
	"millrace/broker/monitor/clients"
	"millrace/broker/monitor/lag"
	"millrace/broker/monitor/producers"
	"millrace/broker/replica"
	"millrace/raft"
	"millrace/raft/calls"
)

// Options are the parts of a broker that a Collector reads.
type Options struct {
	Meta       *raft.Node
	Member     membership.Member
	Partitions *replica.Set
	Config     *config.Broker
	Now        func() time.Time
	// Coordinators calls visit with each loaded group coordinator of this broker, under that coordinator's lock.
	Coordinators func(visit func(*group.Machine))
	// Transactions returns the transactions of some producers that this broker coordinates, and that have not ended.
	Transactions func(producers []int64) []lag.Transaction
	// Counters returns the current counters of this broker.
	Counters func() Counters
	// Producers watches the producers of this broker.
	Producers *producers.Watcher
	// Clients watches all its clients.
	Clients *clients.Watcher
}

// Collector collects the state of the cluster, and responds to the collectors of the other nodes.
type Collector struct {
	o           Options
	timestamps  *timestamps
	standstills standstills

	askCounters     calls.Method[int32, Counters]
	askOffsets      calls.Method[[]membership.LogPlace, []Offsets]
	askTimestamps   calls.Method[[]position, []int64]
	askGroups       calls.Method[int32, coordinated]
	askGroup        calls.Method[string, foundGroup]
	askProducers    calls.Method[time.Duration, producers.Observation]
	askClients      calls.Method[time.Duration, clients.Observation]
	askTransactions calls.Method[[]int64, []lag.Transaction]

	status *shared[Status]
	topics *shared[Topics]
	groups *shared[Groups]
	topic  *sharedByName[Topic]
	group  *sharedByName[Group]

	producers *shared[Producers]
	clients   *shared[Clients]
}

// New returns a Collector and registers its methods on the cluster port.
func New(o Options) *Collector {
	c := &Collector{
		o: o, timestamps: newTimestamps(o.Partitions, o.Now),
		status: newShared[Status](o.Now), topics: newShared[Topics](o.Now), groups: newShared[Groups](o.Now),
		topic: newSharedByName[Topic](o.Now), group: newSharedByName[Group](o.Now),
		producers: newShared[Producers](o.Now), clients: newShared[Clients](o.Now),
	}
	c.askCounters = serve(o.Meta, countersMethod, c.ownCounters)
	c.askOffsets = serve(o.Meta, offsetsMethod, c.ownOffsets)
	c.askTimestamps = serve(o.Meta, timestampsMethod, c.timestamps.find)
	c.askGroups = serve(o.Meta, groupsMethod, c.ownGroups)
	c.askGroup = serve(o.Meta, groupMethod, c.ownGroup)
	c.askProducers = serve(o.Meta, producersMethod, o.Producers.Watch)
	c.askClients = serve(o.Meta, clientsMethod, c.ownClients)
	c.askTransactions = serve(o.Meta, transactionsMethod, c.ownTransactions)
	return c
}

// Close waits for reads of the log, and prevents further ones. It must be called once, before the engine is closed.
func (c *Collector) Close(ctx context.Context) { c.timestamps.close(ctx) }

// Collected describes a collection.
type Collected struct {
	// At is when the collection ended.
	At time.Time
	// Missing has a sentence for each part that could not be collected.
	Missing []string
}
