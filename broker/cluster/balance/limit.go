package balance

import (
	"sync/atomic"

	"millrace/broker/cluster/copyrate"
)

// limit is the rate at which this node copies for the planner.
type limit struct {
	copyrate.Limit
	// diskMoves: the planner has begun a move between this node's directories, and not all moves have ended. urgentDiskMoves
	// says that the last one was for relief.
	diskMoves, urgentDiskMoves atomic.Bool
}

// Pace updates the rate of copying. It must be called several times a second, by one goroutine.
func (b *Balancer) Pace() {
	l := &b.limit
	if b.o.Dirs.Moving() == 0 {
		l.diskMoves.Store(false)
	}
	if l.diskMoves.Load() {
		l.Copying(l.urgentDiskMoves.Load())
	}
	l.Pace(b.o.Now(), b.o.Config.Balance(), b.o.ProduceLatency)
}

// CopyRate returns the bytes per second that this node may send for the planner's moves, and that it may receive. 0 means no
// limit, and copyrate.Held none at all.
func (b *Balancer) CopyRate() int64 { return b.limit.Rate() }

// DiskRate is CopyRate for the moves between this node's directories. Those of operators share it while the planner has any.
func (b *Balancer) DiskRate() int64 {
	if b.limit.diskMoves.Load() {
		return b.CopyRate()
	}
	return 0
}

// Copies reports whether a node's replica of a partition is being filled by a move of the planner. Replication calls it
// while there is a limit, which also tells Pace that this node is copying.
func (b *Balancer) Copies(topic [16]byte, partition, node int32) bool {
	return b.limit.Copies(b.o.Meta.Image().TopicByID(topic).Partition(partition), node)
}
