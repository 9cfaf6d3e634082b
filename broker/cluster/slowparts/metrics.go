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
	promtext.Declare(w, "produce_wait_seconds_total", "Time for which produce requests have waited in each stage: admission, flush (on this broker) and then followers. The last two are sampled.")
	const stage = "millrace_produce_wait_seconds_total{stage=%q} %.6f\n"
	fmt.Fprintf(w, stage+stage+stage, "admission", admission.Seconds(), "flush", total.flush.Seconds(), "followers", total.followers.Seconds())
	promtext.Declare(w, "produce_replica_wait_seconds_total", "Time for which produce requests have waited for the replicas on a node: for this broker's flush, and after it for each follower that lacked their records. It is sampled.")
	replicas[m.o.NodeID] = total.flush
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		fmt.Fprintf(w, "millrace_produce_replica_wait_seconds_total{node=\"%d\"} %.6f\n", id, replicas[id].Seconds())
	}
}

// WriteMetrics writes a series for each open period, and one for the broker's own disk in any case.
func (p *Periods) WriteMetrics(w io.Writer) {
	promtext.Declare(w, "slow_part", "1 while this broker finds its own disk much slower than those of the other nodes, or the link of a node slow.")
	const series = "millrace_slow_part{node=\"%d\",part=%q} %d\n"
	open := p.Open()
	if !slices.ContainsFunc(open, func(f pace.Finding) bool { return f.Part == pace.Disk }) {
		fmt.Fprintf(w, series, p.self, pace.Disk, 0)
	}
	for _, f := range open {
		fmt.Fprintf(w, series, f.Node, f.Part, 1)
	}
}
