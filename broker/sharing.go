package broker

import (
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/replica/admission"
	"millrace/engine"
	"millrace/engine/disk"
	"millrace/internal/promtext"
)

func (b *Broker) newAdmission(shards []*engine.Shard) *admission.Admission {
	o := admission.Options{Now: b.clock.Elapsed, Delay: b.conf.ProduceQueueTime}
	for _, s := range shards {
		o.Shards = append(o.Shards, s)
	}
	return admission.New(o)
}

// noteCommit tells the admission of a request that waits for a write to an internal topic.
func (b *Broker) noteCommit(s *session, key int16) {
	switch kmsg.Key(key) {
	case kmsg.OffsetCommit, kmsg.EndTxn, kmsg.ShareAcknowledge:
		if s.commits == nil {
			s.commits = b.admission.NewFlow()
		}
		s.commits.Commits(b.clock.Elapsed())
	default:
	}
}

// writeSharingMetrics writes for how long producers, readers and background work were held back.
func (b *Broker) writeSharingMetrics(w io.Writer) {
	a, g := b.admission.Stats(), disk.GateStats()
	if !a.Holds {
		a.BudgetBytes = 0
	}
	seconds := func(name string, d time.Duration, help string) {
		promtext.Declare(w, name, help)
		fmt.Fprintf(w, "millrace_%s %.6f\n", name, d.Seconds())
	}
	promtext.Metric(w, "admission_budget_bytes", a.BudgetBytes, "Limit of unflushed bytes above which bulk producers are held back in favour of small producers; 0 while there are no small producers.")
	seconds("admission_held_seconds_total", a.Held, "Time for which bulk producers, and replication from the leaders on other nodes, were held back to keep the disk's queue short.")
	promtext.Metric(w, "gate_window_bytes", g.WindowBytes, "Limit of the bytes that reads and background work may have in flight, summed over the disks with frequent WAL writes; 0 while no limit applies.")
	seconds("gate_reads_held_seconds_total", g.Reads, "Time for which the reads of consumers and followers were held back in favour of WAL writes.")
	seconds("gate_background_held_seconds_total", g.Background, "Time for which segment writes, compaction, uploads, checks and deletions were held back in favour of WAL writes.")
}
