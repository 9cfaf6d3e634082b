package membership

import (
	"context"
	"fmt"
	"time"

	"millrace/broker/cluster/copyrate"
	"millrace/engine/dirs"
)

// tendInterval is the time between two looks at the data directories.
const tendInterval = 100 * time.Millisecond

// drainPatience is how long the end of a move waits for the followers. Batches that they lack then get NOT_LEADER_OR_FOLLOWER.
const drainPatience = 2 * time.Second

// keepDirectories starts the work that makes partitions and metadata follow the data directories. The first report is made
// at once.
func (n *node) keepDirectories(ctx context.Context) {
	n.ReportDirs(ctx)
	n.repeat(n.ReportDirs)
	n.runBalancer()
	n.watchStalls()
	if !n.dirs.Several() {
		return
	}
	n.repeat(func(ctx context.Context) { n.failUnlessEnding(ctx, n.o.Partitions().Tend()) })
	n.repeat(n.moveReplicas)
}

// repeat calls f every tendInterval, on a goroutine of its own, until the broker shuts down.
func (n *node) repeat(f func(context.Context)) {
	n.o.Go(func(ctx context.Context) {
		for pause(ctx, tendInterval) == nil {
			f(ctx)
		}
	})
}

func (n *node) failUnlessEnding(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		n.o.Fail(fmt.Errorf("data directories: %w", err))
	}
}

// ReportDirs tells the metadata which replicas are offline or back, and whether all directories are cordoned. One report is
// under way at a time: a second request for a new leader epoch would end the epoch that the first has begun.
func (n *node) ReportDirs(ctx context.Context) {
	n.reporting.Lock()
	defer n.reporting.Unlock()
	cmd, due := n.o.Partitions().Report()
	if !due {
		return
	}
	limit, cancel := context.WithTimeout(ctx, isrTimeout)
	defer cancel()
	if err := n.o.Propose(limit, cmd); err != nil && ctx.Err() == nil && n.reportLines.Allow(n.o.Now()) {
		n.log.Info("report of offline replicas not confirmed by the metadata, will retry", "error", err)
	}
}

// moveReplicas copies replicas to other data directories, at the rate that the settings allow, while there is work.
func (n *node) moveReplicas(ctx context.Context) {
	for busy := true; busy && ctx.Err() == nil; {
		began, budget := n.o.Now(), 0
		if rate := n.moveRate(); rate == copyrate.Held {
			return
		} else if rate > 0 {
			budget = int(max(rate/int64(time.Second/tendInterval), 1))
		}
		bytes, more, err := n.o.Partitions().StepMoves(budget, drainPatience)
		n.failUnlessEnding(ctx, err)
		if busy = more; busy {
			n.ReportDirs(ctx) // a moved replica may wait for a new leader epoch
		}
		for ctx.Err() == nil { // in short pauses, because an operator may raise the rate
			rate := n.moveRate()
			if rate <= 0 {
				break
			}
			left := time.Duration(float64(bytes)/float64(rate)*float64(time.Second)) - n.o.Now().Sub(began)
			if left <= 0 || pause(ctx, min(left, tendInterval)) != nil {
				break
			}
		}
	}
}

// moveRate returns the lower one of the operator's and the planner's limits on moves between directories. 0 means none.
func (n *node) moveRate() int64 {
	set, planned := n.o.Config.MoveRate(), n.balancer.DiskRate()
	if set == 0 || planned == 0 {
		return set + planned
	}
	return min(set, planned)
}

// directories returns the status of each data directory; nil for a node with one.
func (n *node) directories() (all []dirs.Status) {
	if !n.dirs.Several() {
		return nil
	}
	for _, dir := range n.dirs.List() {
		all = append(all, dir.Status())
	}
	return all
}
