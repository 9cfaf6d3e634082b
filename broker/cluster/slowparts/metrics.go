package slowparts

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"millrace/broker/cluster/pace"
	"millrace/internal/promtext"
)

// WriteMetrics writes for how long produce requests have waited. admission is their wait before the append.
func (m *Meter) WriteMetrics(w io.Writer, admission time.Duration) {
	m.mu.Lock()
	total, replicas := m.waited, maps.Clone(m.waited.lacking)
	m.mu.Unlock()
	promtext.Declare(w, "produce_wait_seconds_total", "Time for which produce requests have waited in each stage: admission (before the append), flush (on this broker) and followers (after that flush). The last two are sampled.")
	const stage = "millrace_produce_wait_seconds_total{stage=%q} %.6f\n"
	fmt.Fprintf(w, stage+stage+stage, "admission", admission.Seconds(), "flush", total.flush.Seconds(), "followers", total.followers.Seconds())
	promtext.Declare(w, "produce_replica_wait_seconds_total", "Time for which produce requests have waited for the replicas on a node, sampled. For this broker it is the wait for its flush. For another node it is the further wait until its follower had the records.")
	replicas[m.o.NodeID] = total.flush
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		fmt.Fprintf(w, "millrace_produce_replica_wait_seconds_total{node=\"%d\"} %.6f\n", id, replicas[id].Seconds())
	}
}

// WriteMetrics writes a series for each open period, and one for the broker's own disk in any case.
func (p *Periods) WriteMetrics(w io.Writer) {
	promtext.Declare(w, "slow_part", "1 while this broker finds that its own disk is much slower than those of the other nodes, or that a node's network link is slow.")
	const series = "millrace_slow_part{node=\"%d\",part=%q} %d\n"
	open := p.Open()
	if !slices.ContainsFunc(open, func(f pace.Finding) bool { return f.Part == pace.Disk }) {
		fmt.Fprintf(w, series, p.self, pace.Disk, 0)
	}
	for _, f := range open {
		fmt.Fprintf(w, series, f.Node, f.Part, 1)
	}
}
