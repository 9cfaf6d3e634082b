package broker

import (
	"fmt"
	"io"
	"math"
	"runtime"
	"strings"

	"millrace/broker/membership"
	"millrace/engine"
	"millrace/netpoll"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// WriteMetrics writes the broker's metrics in Prometheus' text format. Their number does not grow with topics, partitions
// or clients.
func (b *Broker) WriteMetrics(w io.Writer) {
	writeType(w, "requests_total")
	for i := range apis {
		key := apis[i].key
		fmt.Fprintf(w, "millrace_requests_total{api=%q} %d\n", kmsg.NameForKey(key), b.requests[key].Load())
	}
	b.writeLatencies(w)
	writeMetric(w, "fetch_sessions", b.sessions.count())
	writeMetric(w, "share_sessions", b.shares.Sessions())
	writeMetric(w, "authorization_refusals_total", b.acls.Denials())
	topics, parts := 0, 0
	for _, t := range b.partitions.Topics() {
		topics++
		parts += len(t.Partitions())
	}
	writeMetric(w, "topics", topics)
	writeMetric(w, "partitions", parts)
	writeMetric(w, "stray_logs", len(b.partitions.Stray()))
	writeMetric(w, "logins_total", b.logins.succeeded.Load())
	writeMetric(w, "logins_failed_total", b.logins.failed.Load())
	writeMetric(w, "sessions_expired_total", b.logins.expired.Load())
	writeMetric(w, "sessions_disconnected_total", b.logins.disconnected.Load()+b.logins.tokens.Disconnected())
	writeMetric(w, "delegation_tokens", b.meta.Image().Tokens.Len())
	b.writeQuotaMetrics(w)
	b.writeClusterMetrics(w)
	b.writeEngineMetrics(w)
	b.tier.WriteMetrics(w)
	b.writeNetMetrics(w)
	b.writeThreadMetrics(w)
	b.writeCertificateMetrics(w)
	writeMirrorMetrics(w, b.mirrors.Stats())
	b.telemetry.WriteTo(w, func(name string) { writeType(w, name) })
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	writeMetric(w, "go_heap_bytes", m.HeapAlloc)
	writeMetric(w, "go_gc_cycles_total", m.NumGC)
	writeMetric(w, "go_goroutines", runtime.NumGoroutine())
}

// Requests that netpoll times.
const (
	latencyProduce netpoll.LatencyKind = iota // from arrival to answer
	latencyFetch                              // from arrival to answer, without waits for new records
)

func (b *Broker) writeLatencies(w io.Writer) {
	const name = "millrace_request_latency_seconds"
	writeHead(w, name, "histogram", "Time from a request's arrival to its response; for Fetch, without the wait for new records.")
	for kind, api := range []string{latencyProduce: "Produce", latencyFetch: "Fetch"} {
		writeHistogram(w, name, fmt.Sprintf("api=%q", api), b.net.Latency(netpoll.LatencyKind(kind)))
	}
}

// writeHistogram writes the series of a histogram. label may be empty.
func writeHistogram(w io.Writer, name, label string, h netpoll.Latency) {
	own, comma := "", ""
	if label != "" {
		own, comma = "{"+label+"}", ","
	}
	total := uint64(0)
	for i, n := range h.Buckets {
		total += n
		bound := math.Inf(1)
		if i < len(netpoll.LatencyBounds) {
			bound = netpoll.LatencyBounds[i].Seconds()
		}
		fmt.Fprintf(w, "%s_bucket{%s%sle=\"%g\"} %d\n", name, label, comma, bound, total)
	}
	fmt.Fprintf(w, "%s_sum%s %g\n%s_count%s %d\n", name, own, h.Sum.Seconds(), name, own, total)
}

// writeMetric writes a metric without labels.
func writeMetric[N int | uint32 | int64 | uint64](w io.Writer, name string, n N) {
	writeType(w, name)
	fmt.Fprintf(w, "millrace_%s %d\n", name, n)
}

// writeType writes the HELP and TYPE lines of a metric in metricHelp.
func writeType(w io.Writer, name string) {
	kind := "gauge"
	if strings.HasSuffix(name, "_total") {
		kind = "counter"
	}
	writeHead(w, "millrace_"+name, kind, metricHelp[name])
}

// writeHead writes the HELP and TYPE lines of a metric.
func writeHead(w io.Writer, name, kind, help string) {
	for _, text := range [...]string{"# HELP ", name, " ", help, "\n# TYPE ", name, " ", kind, "\n"} {
		_, _ = io.WriteString(w, text) // an error means that the client has disconnected
	}
}

// writeClusterMetrics writes the metrics of the cluster, according to this broker's image, and of its own replicas.
func (b *Broker) writeClusterMetrics(w io.Writer) {
	img := b.meta.Image()
	flag := map[bool]int{true: 1}
	live, fenced := 0, 0
	for _, n := range img.Brokers {
		if n.Fenced {
			fenced++
		} else {
			live++
		}
	}
	writeMetric(w, "brokers_live", live)
	writeMetric(w, "brokers_fenced", fenced)
	writeMetric(w, "is_controller", flag[b.meta.IsController()])
	writeMetric(w, "lease_valid", flag[b.member.LeaseValid()])
	st := b.meta.Stats()
	writeMetric(w, "metadata_index", st.Index)
	writeMetric(w, "metadata_log_bytes", st.LogBytes)
	p := membership.CountPartitions(img)
	writeMetric(w, "cluster_partitions", p.Total)
	writeMetric(w, "cluster_partitions_offline", p.Offline)
	writeMetric(w, "cluster_partitions_under_replicated", p.UnderReplicated)
	writeMetric(w, "cluster_partitions_under_min_isr", p.UnderMinISR)
	writeMetric(w, "cluster_partitions_moving", p.Moving)
	writeMetric(w, "unclean_elections_total", b.member.UncleanElections())
	r := b.partitions.Stats()
	writeMetric(w, "replicas", r.Replicas)
	writeMetric(w, "leaders", r.Leaders)
	writeMetric(w, "replicas_stopped", r.Stopped)
	writeMetric(w, "replicas_rejoining", b.member.Rejoining())
	writeMetric(w, "isr_shrinks_total", r.ISRShrinks)
	writeMetric(w, "isr_expands_total", r.ISRExpands)
	writeMetric(w, "follower_lag_records_max", r.FollowerLagMax)
	writeMetric(w, "uncommitted_records_max", r.HWDistance)
	writeMetric(w, "transactions_hanging", b.hangingTransactions())
}

func (b *Broker) writeEngineMetrics(w io.Writer) {
	ofLogDirs(b).WriteMetrics(w)
	st := b.dirs.Stats()
	flag := map[bool]int{true: 1}
	writeMetric(w, "logs", st.Logs)
	writeMetric(w, "disk_free_bytes", b.dirs.Home().FreeBytes())
	writeMetric(w, "wal_disk_free_bytes", b.dirs.Home().WALFreeBytes())
	writeMetric(w, "disk_full", flag[st.DiskFull])
	writeMetric(w, "disk_failed", flag[st.Failed])
	writeMetric(w, "partitions_damaged", b.damaged.Load())
	for _, c := range []struct {
		name string
		n    func(engine.ShardStats) uint64
	}{
		{"commits_total", func(s engine.ShardStats) uint64 { return s.Commits }},
		{"flushes_total", func(s engine.ShardStats) uint64 { return s.Flushes }},
		{"wal_bytes_total", func(s engine.ShardStats) uint64 { return s.WALBytes }},
		{"segment_bytes_total", func(s engine.ShardStats) uint64 { return s.SegmentBytes }},
		{"checkpoint_bytes_total", func(s engine.ShardStats) uint64 { return s.CheckpointBytes }},
		{"checkpoint_rounds_total", func(s engine.ShardStats) uint64 { return s.CheckpointRounds }},
		{"wal_files_recycled_total", func(s engine.ShardStats) uint64 { return s.WALFilesRecycled }},
		{"ring_evictions_total", func(s engine.ShardStats) uint64 { return s.SlabEvictions }},
		{"wal_files_free", func(s engine.ShardStats) uint64 { return uint64(s.WALFilesFree) }},
		{"wal_files_full", func(s engine.ShardStats) uint64 { return uint64(s.WALFilesFull) }},
		{"kept_bytes", func(s engine.ShardStats) uint64 { return uint64(s.KeptBytes) }},
		{"kept_dead_bytes", func(s engine.ShardStats) uint64 { return uint64(max(s.KeptBytes-s.KeptLiveBytes, 0)) }},
		{"kept_oldest_age_seconds", func(s engine.ShardStats) uint64 { return uint64(s.KeptAge.Seconds()) }},
		{"ring_slabs", func(s engine.ShardStats) uint64 { return uint64(s.RingSlabs) }},
		{"ring_slabs_free", func(s engine.ShardStats) uint64 { return uint64(s.RingSlabsFree) }},
		{"flush_dsync_median_nanoseconds", func(s engine.ShardStats) uint64 { return uint64(max(s.DsyncMedianNanos, 0)) }},
		{"flush_fdatasync_median_nanoseconds", func(s engine.ShardStats) uint64 { return uint64(max(s.FlushMedianNanos, 0)) }},
		{"flush_uses_dsync", func(s engine.ShardStats) uint64 { return uint64(flag[s.UsesDsync]) }},
		{"flush_switches_total", func(s engine.ShardStats) uint64 { return s.SyncSwitches }},
		{"flush_by_loop", func(s engine.ShardStats) uint64 { return uint64(flag[s.DriverWaits]) }},
	} {
		writeType(w, "shard_"+c.name)
		for _, s := range st.Shards {
			fmt.Fprintf(w, "millrace_shard_%s{shard=\"%d\",io=%q} %d\n", c.name, s.Shard, s.Backend, c.n(s))
		}
	}
}

func (b *Broker) writeNetMetrics(w io.Writer) {
	n := b.net.Stats()
	writeMetric(w, "connections", n.Conns)
	writeMetric(w, "open_listeners", len(b.openListeners()))
	writeMetric(w, "network_memory_bytes", n.MemoryUsed)
	for _, c := range []struct {
		name string
		n    uint64
	}{
		{"connections_accepted_total", n.Accepted},
		{"connections_closed_total", n.Closed},
		{"connections_closed_idle_total", n.ClosedIdle},
		{"connections_closed_half_frame_total", n.ClosedFrame},
		{"connections_shed_total", n.ClosedShed},
		{"connections_closed_slow_total", n.ClosedSlow},
		{"connections_closed_bad_frame_total", n.ClosedBroken},
		{"connections_closed_login_total", n.ClosedLogin},
		{"connections_refused_total", n.RefusedTotal},
		{"connections_refused_per_ip_total", n.RefusedPerIP},
		{"connections_refused_rate_total", n.RefusedRate},
		{"connections_refused_no_file_total", n.RefusedNoFile},
		{"tls_handshakes_total", n.Handshakes},
		{"tls_handshakes_failed_total", n.BadHandshakes},
		{"frames_total", n.Frames},
		{"bytes_in_total", n.BytesIn},
		{"bytes_out_total", n.BytesOut},
		{"bytes_copied_for_slow_readers_total", n.Copied},
		{"loop_turns_total", n.Turns},
		{"loop_empty_turns_total", n.EmptyTurns},
	} {
		writeMetric(w, c.name, c.n)
	}
	const turns = "millrace_loop_turn_seconds"
	writeHead(w, turns, "histogram", "Time that a turn of an event loop takes. The other connections of the loop wait meanwhile.")
	writeHistogram(w, turns, "", b.net.TurnTimes())
}

// writeCertificateMetrics writes how long the certificates remain valid.
func (b *Broker) writeCertificateMetrics(w io.Writer) {
	const name = "certificate_expiry_seconds"
	writeType(w, name)
	for _, c := range b.certificates.Dates() {
		ca := ""
		if c.CA {
			ca = `,ca="true"`
		}
		fmt.Fprintf(w, "millrace_%s{listener=%q%s} %d\n", name, c.Listener, ca, int64(c.Expires.Sub(b.now()).Seconds()))
	}
}
