package membership

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"millrace/broker/replication"
	"millrace/raft"
)

// A broker whose disk is full retreats: it gives up every role that a node with room can take, and keeps the others. It is
// not fenced, so it still serves reads of the partitions that it keeps. It does all of this itself, with commands and
// messages that every version of the other nodes understands:
//
//   - It elects other leaders for its partitions, and transfers the leadership of the metadata.
//   - It removes itself from ISRs. A leader may learn of a smaller ISR from the metadata at any time, as after a fencing.
//   - It refuses the streams of those partitions. Leaders would otherwise add it to the ISRs of idle partitions again, and
//     the controller would return the leaderships to their preferred replica.

const (
	retreatInterval  = 250 * time.Millisecond // between two checks of the disk
	transferInterval = 5 * time.Second        // between two transfers of the metadata's leadership, which hold up proposals
)

// retreat is the state of a broker's retreat.
type retreat struct {
	// active is set from when watchDisk sees a full disk until the end of the hold-down.
	active atomic.Bool
	// others has the other brokers whose last answer said that they have retreated. The map is immutable.
	others atomic.Pointer[map[int32]bool]
	// transferred is the time of the last transfer of the metadata's leadership. Only watchDisk uses it.
	transferred time.Time
}

// retreated reports whether this broker's disk is full, or has not had room for long enough since.
func (c *clustered) retreated() bool { return c.dirs.Home().DiskFull() || c.retreat.active.Load() }

// watchDisk retreats while the disk is full, until ctx ends.
func (c *clustered) watchDisk(ctx context.Context) {
	var hold holdDown
	for pause(ctx, retreatInterval) == nil {
		full := c.dirs.Home().DiskFull()
		active := hold.update(c.o.Now(), full)
		switch was := c.retreat.active.Swap(active); {
		case active && !was:
			c.log.Warn("the disk is full: this broker hands over its leaderships and leaves the ISRs wherever other replicas have free space; it rejoins automatically when space is freed")
		case was && !active:
			c.log.Info("the disk has free space again: this broker catches up and rejoins its ISRs")
			c.retreat.others.Store(nil)
		}
		if !active {
			continue
		}
		roomy := c.findRoom(ctx)
		if full && c.LeaseValid() { // without a lease there is no quorum that could accept the commands
			c.giveUpRoles(ctx, roomy)
		}
	}
}

// findRoom asks the other live brokers for their disks, and returns those that have just answered that they have room.
func (c *clustered) findRoom(ctx context.Context) (roomy map[int32]bool) {
	img := c.meta.Image()
	live := slices.DeleteFunc(slices.Collect(maps.Keys(img.Brokers)), func(id int32) bool { return id == c.o.NodeID || !img.Live(id) })
	roomy, retreated := map[int32]bool{}, map[int32]bool{}
	maps.Copy(retreated, c.retreatedOthers())
	for id, h := range c.askHealth(ctx, live) {
		roomy[id], retreated[id] = !h.Retreated, h.Retreated
	}
	c.retreat.others.Store(&retreated)
	return roomy
}

func (c *clustered) retreatedOthers() map[int32]bool {
	if m := c.retreat.others.Load(); m != nil {
		return *m
	}
	return nil
}

// giveUpRoles hands this broker's roles to the brokers in roomy. The next call repeats what has failed.
func (c *clustered) giveUpRoles(ctx context.Context, roomy map[int32]bool) {
	plan := func() retreatPlan {
		return retreatPlan{img: c.meta.Image(), self: c.o.NodeID, full: true, hasRoom: func(id int32) bool { return roomy[id] }}
	}
	// The broker leaves the ISRs after each command of elections, before the controller can return those leaderships.
	left, handed := c.leaveISRs(ctx, plan()), 0
	for c.dirs.Home().DiskFull() {
		elections := plan().elections()
		if len(elections.Partitions) == 0 {
			break
		}
		n := c.proposeRetreat(ctx, elections)
		if n == 0 {
			break
		}
		handed += n
		left += c.leaveISRs(ctx, plan())
	}
	if left+handed > 0 {
		c.log.Warn("partitions handed over because the disk is full", "leaderships", handed, "isrs_left", left)
	}
	c.transferMetadata(roomy)
}

// leaveISRs removes this broker from the ISRs of the partitions that it follows and that can do without it, and returns
// their number. It first ends the streams of their leaders, so that refuseStream sees them when they are opened again.
func (c *clustered) leaveISRs(ctx context.Context, plan retreatPlan) (left int) {
	for _, cmd := range plan.departures() {
		c.meta.Port().Disconnect(cmd.BrokerID, replication.KindTail, replication.KindCatchUp)
		left += c.proposeRetreat(ctx, cmd)
	}
	return left
}

// proposeRetreat proposes a command, and returns how many of its partitions the metadata has changed.
func (c *clustered) proposeRetreat(ctx context.Context, cmd raft.Command) (changed int) {
	limit, cancel := context.WithTimeout(ctx, isrTimeout)
	defer cancel()
	items, err := c.o.ProposeItems(limit, cmd)
	if err != nil && ctx.Err() == nil {
		c.log.Info("handover because of a full disk not confirmed by the metadata, will retry", "error", err)
	}
	for i := range items {
		if items[i].Code == raft.OK {
			changed++
		}
	}
	return changed
}

// transferMetadata passes the leadership of the metadata, if this node has it, to a voter in roomy. The raft log of a
// leader that runs out of space would stop the controller until the next election.
func (c *clustered) transferMetadata(roomy map[int32]bool) {
	if !c.meta.IsController() || c.o.Now().Sub(c.retreat.transferred) < transferInterval {
		return
	}
	replicas := c.meta.Image().Replicas
	for _, id := range c.meta.Voters() {
		if r := replicas[id]; r != nil && roomy[r.NodeID] && c.meta.TransferLeader(id) == nil {
			c.retreat.transferred = c.o.Now()
			c.log.Info("handing over the controller's role because the disk is full", "to", r.NodeID)
			return
		}
	}
}

// refuseStream returns why this broker does not follow a partition now, or nil. It does not block.
//
// A stream whose leader has deleted records that this replica still has is accepted, because the deletion makes room.
func (c *clustered) refuseStream(key replication.Key, leaderLogStart int64) error {
	if !c.retreated() {
		return nil
	}
	if l := c.dirs.Log(key.Topic, key.Partition); l != nil && l.LogStartOffset() < leaderLogStart {
		return nil
	}
	others := c.retreatedOthers()
	plan := retreatPlan{img: c.meta.Image(), self: c.o.NodeID, full: c.dirs.Home().DiskFull(), hasRoom: func(id int32) bool { return !others[id] }}
	if t := plan.img.TopicByID(key.Topic); t.Partition(key.Partition) == nil || !plan.staysOut(t, t.Partition(key.Partition)) {
		return nil
	}
	return fmt.Errorf("the disk of broker %d is full: it stays out of the ISR until it has free space", c.o.NodeID)
}
