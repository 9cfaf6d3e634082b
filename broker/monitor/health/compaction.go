package health

import "time"

// compactionDelayMax is for how long a partition may be due for compaction before that is a problem.
const compactionDelayMax = time.Hour

func lateCompaction(r *report) {
	for _, n := range r.Nodes {
		switch delay := n.Compaction.Delay.Duration(); {
		case n.Compaction.LackingRoom > 0:
			r.add("compaction of %d partition(s) on node %d waits for disk space, so old and deleted values stay; enlarge the disk or delete other records. "+
				"The broker log says how much is missing", n.Compaction.LackingRoom, n.ID)
		case delay >= compactionDelayMax:
			r.add("compaction on node %d is %v behind, so old and deleted values stay; unless the broker log names a cause, "+
				"raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second", n.ID, delay.Round(time.Minute))
		}
	}
}
