package membership

import (
	"context"
	"maps"
	"slices"

	"millrace/broker/replica"
	"millrace/raft"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

// impatience is an operator's request that some elected replicas stop waiting for other nodes.
type impatience struct {
	places map[LogPlace]bool
	done   chan struct{} // closed when a round has acted on it
}

func (i *impatience) names(p *replica.Partition) bool { return i.places[LogPlace{p.TopicID, p.Index}] }

// EndWaits is part of Member. A leader that does not respond ends nothing.
func (c *clustered) EndWaits(ctx context.Context, byLeader map[int32][]LogPlace) map[LogPlace]bool {
	if c.meta.Image().Level < raft.CachingLevel {
		return nil
	}
	responses, _ := calls.Each(maps.Keys(byLeader), func(leader int32) (ended []LogPlace, _ error) {
		for part := range slices.Chunk(byLeader[leader], logPlacesMax) {
			some, err := c.comparison.endWaits.Call(ctx, c.meta, leader, part)
			if err != nil {
				c.log.Warn("unclean election: a leader has not said whether its replicas wait for other nodes", "leader", leader, "error", err)
				break
			}
			ended = append(ended, some...)
		}
		return ended, nil
	})
	ended := map[LogPlace]bool{}
	for _, places := range responses {
		for _, at := range places {
			ended[at] = true
		}
	}
	return ended
}

// EndWaits is part of Member. A standalone broker waits for no other node.
func (*standalone) EndWaits(context.Context, map[int32][]LogPlace) map[LogPlace]bool { return nil }

// endOwnWaits serves endWaitsMethod. The metadata tells which elections the round has brought about.
func (c *clustered) endOwnWaits(ctx context.Context, _ transport.Identity, places []LogPlace) ([]LogPlace, error) {
	if c.comparison.waiting.Load() == nil {
		return nil, nil
	}
	before, asked := c.meta.Image(), &impatience{map[LogPlace]bool{}, make(chan struct{})}
	for _, at := range places {
		asked.places[at] = true
	}
	select {
	case c.comparison.impatient <- asked:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case <-asked.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	after := c.meta.Image()
	return slices.DeleteFunc(slices.Clone(places), func(at LogPlace) bool {
		old, p := before.TopicByID(at.Topic).Partition(at.Partition), after.TopicByID(at.Topic).Partition(at.Partition)
		return old == nil || p == nil || p.UncleanEpoch == old.UncleanEpoch
	}), nil
}

// countWaiting counts the partitions whose elected replica waits for other nodes as having no leader, because they serve nothing.
func countWaiting(s *PartitionSummary, nodes map[int32]*NodeStatus) {
	for _, n := range nodes {
		if n.Comparing != nil {
			waiting := min(n.Comparing.Count, n.Leads) // the node's report may be older than the metadata
			n.Leads, s.Offline, s.Waiting = n.Leads-waiting, s.Offline+waiting, s.Waiting+waiting
		}
	}
}
