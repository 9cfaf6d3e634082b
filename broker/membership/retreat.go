package membership

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/replication"
	"millrace/engine/dirs"
	"millrace/raft"
)

// A broker whose disk is full retreats: it gives up every role on that disk that a node with room can take. It is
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
	// active has each *dirs.Dir from when watchDisks sees it full until the end of its hold-down.
	active sync.Map
	// others has the other brokers whose last answer said that they have retreated. The map is immutable.
	others atomic.Pointer[map[int32]bool]
	// transferred is the time of the last transfer of the metadata's leadership. Only watchDisks uses it.
	transferred time.Time
}

// retreated reports whether a directory is full, or has not had room for long enough since.
func (c *clustered) retreated(dir *dirs.Dir) bool {
	_, active := c.retreat.active.Load(dir)
	return active || dir.Full()
}

// watchDisks retreats from each directory while it is full, until ctx ends.
func (c *clustered) watchDisks(ctx context.Context) {
	holds := make([]holdDown, len(c.dirs.List()))
	for pause(ctx, retreatInterval) == nil {
		var full []*dirs.Dir
		for i, dir := range c.dirs.List() {
			if c.updateRetreat(dir, &holds[i]) {
				full = append(full, dir)
			}
		}
		if !slices.ContainsFunc(holds, func(h holdDown) bool { return h.active }) {
			c.retreat.others.Store(nil)
			continue
		}
		roomy := c.findRoom(ctx)
		for _, dir := range full {
			if c.LeaseValid() { // without a lease there is no quorum that could accept the commands
				c.giveUpRoles(ctx, dir, roomy)
			}
		}
	}
}

// updateRetreat begins or ends the retreat from a directory, and reports whether it is full now.
func (c *clustered) updateRetreat(dir *dirs.Dir, hold *holdDown) (full bool) {
	full, was := dir.Full(), hold.active
	switch active := hold.update(c.o.Now(), full); {
	case active && !was:
		c.retreat.active.Store(dir, true)
		c.log.Warn("the disk is full: this broker hands over its leaderships and leaves the ISRs wherever other replicas have free space; it rejoins automatically when space is freed", "dir", dir.Path())
	case was && !active:
		c.retreat.active.Delete(dir)
		c.log.Info("the disk has free space again: this broker catches up and rejoins its ISRs", "dir", dir.Path())
	}
	return full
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

// giveUpRoles hands the roles of the replicas in a directory to the brokers in roomy. The next call repeats what has failed.
func (c *clustered) giveUpRoles(ctx context.Context, dir *dirs.Dir, roomy map[int32]bool) {
	elsewhere := func(topic raft.UUID, partition int32) bool {
		return c.dirs.Where(dirs.Key{Topic: topic, Partition: partition}) != dir
	}
	plan := func() retreatPlan {
		return retreatPlan{img: c.meta.Image(), self: c.o.NodeID, full: true, hasRoom: func(id int32) bool { return roomy[id] }, elsewhere: elsewhere}
	}
	// The broker leaves the ISRs after each command of elections, before the controller can return those leaderships.
	left, handed := c.leaveISRs(ctx, plan()), 0
	for dir.Full() {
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
		c.log.Warn("partitions handed over because the disk is full", "dir", dir.Path(), "leaderships", handed, "isrs_left", left)
	}
	if dir.IsHome() {
		c.transferMetadata(roomy)
	}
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
	dir := c.dirs.Where(dirs.Key{Topic: key.Topic, Partition: key.Partition})
	if dir == nil || !c.retreated(dir) {
		return nil
	}
	if l := c.dirs.Log(key.Topic, key.Partition); l != nil && l.LogStartOffset() < leaderLogStart {
		return nil
	}
	others := c.retreatedOthers()
	plan := retreatPlan{img: c.meta.Image(), self: c.o.NodeID, full: dir.Full(), hasRoom: func(id int32) bool { return !others[id] }}
	if t := plan.img.TopicByID(key.Topic); t.Partition(key.Partition) == nil || !plan.staysOut(t, t.Partition(key.Partition)) {
		return nil
	}
	return fmt.Errorf("the disk of broker %d is full: it stays out of the ISR until it has free space", c.o.NodeID)
}
