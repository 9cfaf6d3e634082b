package membership

import (
	"cmp"
	"context"
	"time"
)

// Limits of the wait for other nodes during a shutdown. A node must be able to stop when the cluster has no quorum.
const (
	stopPatience     = 5 * time.Second
	stopLost         = time.Second // after the end of the lease
	handoverPatience = 2 * time.Second
	stopLook         = 20 * time.Millisecond // between two checks
)

// Leave implements Member.
func (c *clustered) Leave(ctx context.Context) {
	if c.session == nil || Removed(c.o.Failure()) {
		return // it never entered the cluster, or no controller listens to it any more
	}
	WantsToStop(c)
	if c.o.Failure() == nil { // a broker that has failed replicates nothing more
		c.handOvers.prepareStop(ctx)
	}
	c.handOver(ctx)
	c.redirectClients(ctx)
}

// AnnounceStop tells the controller that this broker is about to stop. The controller moves its leaderships to other nodes.
func (c *clustered) AnnounceStop() {
	c.handOvers.agent.Announce()
	c.session.Beat()
}

// handOver gives away the broker's partition leaderships, its ISR memberships and, if it has it, the leadership of the
// metadata.
func (c *clustered) handOver(ctx context.Context) {
	c.AnnounceStop()
	ctx, cancel := context.WithTimeout(ctx, stopPatience)
	defer cancel()
	c.awaitRelease(ctx)
	if l, ok := c.meta.Leader(); !ok || l.ReplicaID != c.meta.ReplicaID() {
		return
	}
	ctx, cancel = context.WithTimeout(ctx, handoverPatience)
	defer cancel()
	for c.controller.Leaving() && pause(ctx, stopLook) == nil { // nodes that stop at the same time may need this one for a quorum
	}
	if err := c.meta.Handover(ctx); err != nil {
		c.log.Info("metadata leadership not handed over", "error", err)
	}
}

// awaitRelease returns when the broker is released, or when no controller can do that in time.
func (c *clustered) awaitRelease(ctx context.Context) {
	s := c.session
	for lost := time.Duration(0); !c.Released(); {
		select {
		case <-s.MayStop():
		case <-ctx.Done():
			c.log.Warn("leaderships not handed over in time: other brokers take them when the session ends", "waited", stopPatience)
			return
		case <-time.After(stopLook):
			s.Beat() // the answer says when all leaderships have moved
			lost += stopLook
			if s.Valid() {
				lost = 0
			}
			if lost > stopLost || s.Stale() {
				c.log.Warn("leaderships not handed over: no controller reachable")
				return
			}
		}
	}
	c.log.Info("leaderships handed over, left all ISRs")
}

// Released reports whether this broker leads no partition and is in no ISR. The session learns it from the controller; if the
// controller has stopped as well, the metadata has it.
func (c *clustered) Released() bool {
	select {
	case <-c.session.MayStop():
		return true
	default:
	}
	me := c.meta.Image().Broker(c.o.NodeID)
	return me != nil && me.Epoch == c.brokerEpoch && me.ShuttingDown
}

// redirectTime is the default of ClusterOptions.RedirectTime. Clients learn the new leaders in that time. A
// client whose connection closes first has to ask another broker, which some clients do only every five seconds.
const redirectTime = 500 * time.Millisecond

// redirectClients returns when all clients have disconnected, or after redirectTime.
func (c *clustered) redirectClients(ctx context.Context) {
	if !c.Released() {
		return // there is no new leader to redirect to
	}
	for left := cmp.Or(c.o.Cluster.RedirectTime, redirectTime); left > 0 && ctx.Err() == nil && c.o.Clients() > 0; left -= stopLook {
		<-time.After(stopLook)
	}
}
