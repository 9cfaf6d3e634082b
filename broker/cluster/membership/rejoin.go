package membership

import (
	"context"
	"slices"
	"time"

	"millrace/broker/cluster/roles"
	"millrace/broker/replica/replication"
	"millrace/engine/dirs"
	"millrace/raft"
)

// rejoinInterval is the time between two counts of the replicas that a broker waits for after its start. It grows
// with the time that a count takes, because counting competes with catching up.
const (
	rejoinInterval    = 100 * time.Millisecond
	rejoinIntervalMax = time.Second
)

// Rejoining implements Member.
func (c *clustered) Rejoining() int { return int(c.rejoining.Load()) }

// watchRejoin counts the replicas that are not back in their ISRs, now and then in the background until there are none.
// The partitions must follow an image with this process's registration, which removed the broker from every ISR.
func (c *clustered) watchRejoin() {
	if c.countRejoining() == 0 {
		return
	}
	began := c.o.Now()
	c.o.Go(func(ctx context.Context) {
		done := c.logWait("serving clients, but not ready yet: waiting for this broker's replicas to rejoin their ISRs")
		defer done()
		for wait := rejoinInterval; pause(ctx, wait) == nil; {
			counting := c.o.Now()
			if c.countRejoining() == 0 {
				c.log.Info("every replica that can catch up is back in its ISR", "took", c.o.Now().Sub(began).Round(time.Millisecond))
				return
			}
			wait = min(max(rejoinInterval, 10*c.o.Now().Sub(counting)), rejoinIntervalMax)
		}
	})
}

// countRejoining updates and returns the result of Rejoining.
func (c *clustered) countRejoining() int {
	n := rejoining(c.meta.Image(), c.o.NodeID, func(topic raft.UUID, partition int32) bool {
		return c.outOfService(topic, partition) || c.comparison.leaders.waits(LogPlace{topic, partition})
	})
	if c.rejoining.Store(int64(n)); n == 0 {
		c.comparison.leaders.end()
	}
	return n
}

// outOfService reports whether this broker's replica of a partition is quarantined, stopped or offline, or lies on
// a full disk. There it cannot catch up, and operators must reach the broker to delete records. A replica that
// stays out because its disk is slow counts too.
func (c *clustered) outOfService(topic raft.UUID, partition int32) bool {
	l, dir := c.dirs.Log(topic, partition), c.dirs.Where(dirs.Key{Topic: topic, Partition: partition})
	if dir != nil && (l == nil || dir.Full() || c.slowness.retreat.StaysOut(replication.Key{Topic: topic, Partition: partition})) {
		return true
	}
	return l != nil && l.Quarantined() != "" || roles.Stopped(c.partitions(), dirs.Key{Topic: topic, Partition: partition})
}

// rejoining counts the replicas of a broker that are outside their ISR and can return to it. That excludes partitions
// without a leader, which may wait for a node that starts only when this one is ready, and replicas that cannot catch up.
// It also excludes replicas that a reassignment adds: the partition has its replication factor without them.
func rejoining(img *raft.Image, id int32, stuck func(topic raft.UUID, partition int32) bool) (n int) {
	img.EachTopic(func(t *raft.Topic) bool {
		for i, p := range t.Partitions.All() {
			if slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id) &&
				p.Leader != raft.NoLeader && !stuck(t.ID, int32(i)) {
				n++
			}
		}
		return true
	})
	return n
}
