package overview

import (
	"context"
	"time"

	"millrace/broker/cluster/membership"
)

// Rates are counts per second between two collections.
type Rates struct {
	BytesIn, BytesOut, DiskBytes float64
	Requests, Produces           float64
	ProduceSeconds               float64
}

// Add adds the rates of another node.
func (r *Rates) Add(o Rates) {
	*r = Rates{
		r.BytesIn + o.BytesIn, r.BytesOut + o.BytesOut, r.DiskBytes + o.DiskBytes,
		r.Requests + o.Requests, r.Produces + o.Produces, r.ProduceSeconds + o.ProduceSeconds,
	}
}

// Status is the state of the nodes.
type Status struct {
	Collected
	membership.ClusterStatus
	Standalone bool
	// Counters has the nodes that responded, and Rates those that also responded to the collection before.
	Counters map[int32]Counters
	Rates    map[int32]Rates
}

// Status returns the state of the nodes. Without a quorum that takes a few seconds.
func (c *Collector) Status(ctx context.Context) (*Status, error) {
	return c.status.get(ctx, func(ctx context.Context, before *Status) (*Status, int, error) {
		cluster, err := c.o.Member.Operator().StatusOrOwn(ctx)
		if err != nil {
			return nil, 0, err
		}
		var reachable []int32
		for _, n := range cluster.Nodes {
			if n.Reachable {
				reachable = append(reachable, n.ID)
			}
		}
		counters, failed := c.askCounters.CallAll(ctx, c.o.Meta, reachable, c.o.Meta.NodeID())
		s := &Status{Collected{c.o.Now(), missing(failed, "its traffic and free disk space")}, cluster, c.o.Meta.Port() == nil, counters, map[int32]Rates{}}
		if before != nil {
			for node, old := range before.Counters {
				if rates, ok := ratesBetween(old, counters[node]); ok {
					s.Rates[node] = rates
				}
			}
		}
		// The status only counts the partitions, which is far cheaper than asking their leaders.
		return s, cluster.Partitions.Total / 100, nil
	})
}

// FreeBytes returns the free space in the data directories of the nodes that respond.
func (c *Collector) FreeBytes(ctx context.Context) (free int64, err error) {
	s, err := c.Status(ctx)
	if err != nil {
		return 0, err
	}
	for _, node := range s.Counters {
		free += node.DataFreeBytes
	}
	return free, nil
}

func (c *Collector) ownCounters(context.Context, int32) Counters { return c.o.Counters() }

// ratesBetween returns false if the broker has restarted between the two readings.
func ratesBetween(old, now Counters) (Rates, bool) {
	seconds := (now.Uptime - old.Uptime).Seconds()
	rate := func(old, now uint64) float64 { return float64(now-min(old, now)) / seconds }
	return Rates{
		rate(old.BytesIn, now.BytesIn), rate(old.BytesOut, now.BytesOut), rate(old.DiskBytes, now.DiskBytes),
		rate(old.Requests, now.Requests), rate(old.Produces, now.Produces), rate(uint64(old.ProduceTime), uint64(now.ProduceTime)) / float64(time.Second),
	}, seconds > 0
}
