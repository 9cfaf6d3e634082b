package main

import (
	"cmp"
	"fmt"
	"math"

	"millrace/tools/millrace/bench"
)

// bookReport sets the figures of a load that need no counters of the brokers.
func (r *result) bookReport(rep *bench.Report) {
	r.set("rate", rep.PerSecond)
	r.set("mb", rep.MBPerSec)
	if rep.BatchMBPerSec > 0 {
		r.set("batch_mb", rep.BatchMBPerSec)
	}
	r.latency("", rep.Latency)
	r.latency("e2e_", rep.EndToEnd)
	r.latency("lag_", rep.Generator)
	r.set("client_cores", rep.CPU.ClientCores)
	if unsustained(rep) {
		r.mark(markUnsustained)
	}
	r.bookFailures(rep)
	switch v := rep.Verify; {
	case v == nil:
	case v.OK:
		r.set("verified", float64(v.Found))
	default:
		r.mark(markVoid + ": lost or wrong records")
	}
}

// bookFailures adds the records of a load that have failed.
func (r *result) bookFailures(rep *bench.Report) {
	if rep.Failed > 0 {
		r.set("failed", r.get("failed")+float64(rep.Failed))
		r.mark(fmt.Sprintf("%d failed", rep.Failed))
	}
}

// sentMB returns the MB/s of batches as they were sent. With a client library, only that of keys and values is known.
func (r *result) sentMB() float64 { return cmp.Or(r.get("batch_mb"), r.get("mb")) }

// book computes the figures of a load from the load generator's report and the counters.
func (r *result) book(w *workload, srv *server, rep *bench.Report, o *observed) {
	r.bookReport(rep)
	for _, why := range o.void {
		r.mark(markVoid + ": " + why)
	}
	span := o.to.at.Sub(o.from.at).Seconds()
	if o.from.at.IsZero() || o.to.at.IsZero() || span <= 0 {
		r.mark("no counters")
		return
	}
	records := rep.PerSecond * span
	gb := rep.MBPerSec * span / 1e3
	r.processors(srv, rep, o, span, records, gb)
	r.set("steal", o.to.cpu.StolenSince(o.from.cpu))
	if w.id == soakID {
		r.set("rss_mb_per_min", (o.to.rss()-o.from.rss())/1e6/(span/60))
	}
	r.set("workers", o.to.most(func(n nodeSample) float64 { return float64(n.workers) }))
	delta := func(name string) float64 { return o.to.metrics[name] - o.from.metrics[name] }
	requests := delta(metricProduce)
	if requests == 0 && w.perRequest > 0 {
		requests = records / float64(w.perRequest)
	}
	if requests > 0 {
		r.set("records_per_request", records/requests)
		o.counted.perRequest(r, requests/span)
		r.set("turns_per_req", delta("millrace_loop_turns_total")/requests)
	}
	r.spent(o.spent)
	if o.counted.punts >= 0 && o.counted.seconds > 0 {
		r.set("punts", o.counted.punts/o.counted.seconds)
	}
	r.set("dev_bytes", (o.to.sectors-o.from.sectors)*512/(gb*1e9))
	flushes := delta("millrace_shard_flushes_total")
	if !srv.millrace() {
		flushes = o.to.flushes - o.from.flushes // flushes of all processes on the device
	}
	if flushes > 0 {
		r.set("flush_rate", flushes/span)
		each := flushes / float64(len(srv.nodes)) // every broker flushes every record
		r.set("rec_per_flush", records/each)
		if requests > 0 {
			r.set("flush_per_req", each/requests)
		}
	}
	if srv.millrace() {
		r.engines(srv, o, requests, gb)
	}
}

// metricProduce is the number of Produce requests.
const metricProduce = `millrace_requests_total{api="Produce"}`

// perRequest computes figures from the counters of perf. rate is the number of Produce requests per second during the
// load, for brokers that do not count them.
func (c *counted) perRequest(r *result, rate float64) {
	requests := cmp.Or(c.requests, rate) * c.seconds
	if requests == 0 {
		return
	}
	if c.syscalls >= 0 {
		r.set("sys_per_req", c.syscalls/requests)
	}
	for name, n := range c.calls {
		r.set("sys_"+name, n/requests)
	}
	for name, n := range c.rings {
		r.set("ring_"+name, n/requests)
	}
}

// processors computes the processor time of each process.
func (r *result) processors(srv *server, rep *bench.Report, o *observed, span, records, gb float64) {
	total, leader := 0.0, 0.0
	for i := range srv.nodes {
		used := o.to.nodes[i].seconds - o.from.nodes[i].seconds
		total += used
		if i == srv.lead {
			leader = used
		}
	}
	r.set("broker_cores", total/span)
	r.set("cpu_per_gb", total/gb)
	r.set("us_per_msg", total/records*1e6)
	r.set("rss", o.to.rss())
	r.set("client_us", rep.CPU.ClientCores*span/records*1e6)
	r.set("client_per_gb", rep.CPU.ClientCores*span/gb)
	if !srv.cluster() {
		return
	}
	r.Brokers = len(srv.nodes)
	for i := range srv.nodes {
		r.set(fmt.Sprintf("rss_%d", srv.nodes[i].ID), o.to.nodes[i].rss)
	}
	if rep.Settings.Partitions > 1 {
		return // every broker leads some of the partitions
	}
	each := (total - leader) / float64(len(srv.nodes)-1)
	for _, f := range []struct {
		name string
		used float64
	}{{"leader", leader}, {"follower", each}} {
		r.set(f.name+"_us", f.used/records*1e6)
		r.set(f.name+"_per_gb", f.used/gb)
	}
}

// engines computes figures from Millrace's metrics of storage and heap. For a cluster, the flush time is that of the
// slowest broker, and the wraps are those of the broker with the fewest.
func (r *result) engines(srv *server, o *observed, requests, gb float64) {
	delta := func(name string) float64 { return o.to.metrics[name] - o.from.metrics[name] }
	r.set("own_bytes", (delta("millrace_shard_wal_bytes_total")+delta("millrace_shard_segment_bytes_total")+delta("millrace_shard_checkpoint_bytes_total"))/(gb*1e9))
	if requests > 0 {
		r.set("allocs", delta("go_memstats_mallocs_total")/requests)
	}
	r.set(emptyTurns, delta("millrace_loop_empty_turns_total")/delta("millrace_loop_turns_total"))
	r.set("gc_share", o.to.most(func(n nodeSample) float64 { return n.metrics["go_memstats_gc_cpu_fraction"] }))
	r.set("flush_us", o.to.most(func(n nodeSample) float64 {
		if n.metrics["millrace_shard_flush_uses_dsync"] > 0 {
			return n.metrics["millrace_shard_flush_dsync_median_nanoseconds"]
		}
		return n.metrics["millrace_shard_flush_fdatasync_median_nanoseconds"]
	})/1e3)
	wraps := math.Inf(1)
	for i := range srv.nodes {
		written := o.to.nodes[i].metrics["millrace_shard_wal_bytes_total"] - o.start.nodes[i].metrics["millrace_shard_wal_bytes_total"]
		wraps = min(wraps, written/float64(srv.wal))
	}
	r.set("wraps", wraps)
}

// markUnsustained is the mark of an open loop that fell behind.
const markUnsustained = "not sustained"

// unsentMax is the share of an open loop's records that may be unsent at the end.
const unsentMax = 0.01

// unsustained reports whether the system was slower than the rate of an open loop.
func unsustained(rep *bench.Report) bool {
	return float64(rep.Unsent) > unsentMax*float64(rep.Sent+rep.Unsent)
}
