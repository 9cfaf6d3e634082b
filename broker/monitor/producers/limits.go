package producers

import (
	"cmp"
	"fmt"
	"slices"
)

// A disk is slow if its flushes take slowFlushMillis although they have less than any disk writes in that time.
const (
	slowFlushMillis   = 50
	slowBytesPerMilli = 20_000
)

// slowRequestMillis is a mean time of requests that the settings of a producer do not explain.
const slowRequestMillis = 250

// slowDisk applies if a disk is slow, and the producer's requests take a good part of one of its flushes.
func slowDisk(s *subject) Advice {
	if len(s.nodes) == 0 {
		return Advice{}
	}
	n := slices.MaxFunc(Awaited(s.nodes), func(a, b Node) int { return cmp.Compare(a.FlushMillis, b.FlushMillis) })
	if n.FlushMillis < slowFlushMillis || n.BytesPerFlush > slowBytesPerMilli*n.FlushMillis || s.RequestMillis < n.FlushMillis/4 {
		return Advice{}
	}
	if s.caching && !s.Transactional && !n.OutlastsCaching() {
		return Advice{}
	}
	return Advice{Kind: "disk", Reason: fmt.Sprintf("The disk of node %d is slow: a flush takes %.0f ms, and a request of this producer %.0f ms. "+
		"The producer is not the cause; see millrace cluster status.", n.ID, n.LatencyMillis(), s.RequestMillis)}
}

// CachingPrice completes a sentence that recommends write caching.
const CachingPrice = "can lose the last records if all replicas crash at once"

// cachingFlushMillis is the time of a flush from which a record, which may wait for two, is unflushed for longer than write caching allows.
const cachingFlushMillis = 500

// OutlastsCaching reports whether the disk is so slow that topics with write caching wait for it too.
func (n Node) OutlastsCaching() bool { return n.LatencyMillis() >= cachingFlushMillis }

// waitsForFlushes reports whether the producer mostly waits, and write caching would shorten that by much. It does nothing for
// transactions, or on a disk whose bandwidth is the limit.
func (s *subject) waitsForFlushes() bool {
	nodes := Awaited(s.nodes)
	if s.caching || s.Transactional || s.Acks == "0" || s.Waiting < mostly || slices.ContainsFunc(nodes, Node.HasLargeFlushes) {
		return false
	}
	return slices.ContainsFunc(nodes, func(n Node) bool { return n.LatencyMillis() > s.RequestMillis/3 })
}

// clusterLimit returns a sentence if the cluster has no room for more load, or "".
func (s *subject) clusterLimit() string {
	for _, n := range Awaited(s.nodes) {
		if n.WritesAtFullSpeed() {
			return fmt.Sprintf("The disk of node %d writes at its full speed.", n.ID)
		}
	}
	if s.RequestMillis < slowRequestMillis {
		return ""
	}
	cause := "see millrace cluster status"
	i := slices.IndexFunc(s.nodes, func(n Node) bool { return n.FollowerShare >= mostly && n.SlowestFollower >= 0 })
	switch f, found := SlowReplication(s.nodes); {
	case i < 0:
	case found:
		cause = fmt.Sprintf("replication mostly waits for %s; %s", f, cause)
	default:
		cause = "it mostly waits for followers, and no node stands out; " + cause
	}
	return fmt.Sprintf("The cluster takes %.0f ms for a request; %s.", s.RequestMillis, cause)
}

// yields finds a bulk producer that shares a busy disk with small ones. No setting of its own but compression raises its rate.
func yields(s *subject) Advice {
	if s.Yielding < mostly {
		return Advice{}
	}
	reason := fmt.Sprintf("The disk is busy, and the broker holds the producer back %s of the time so that small producers do not wait behind it. "+
		"More connections would not help.", percent(s.Yielding))
	if s.Codec == "none" {
		reason += " If the values are text or JSON, compression does: " + s.compression + "."
	}
	return Advice{Kind: "sharing", Reason: reason, Change: "if small producers may wait longer, raise millrace.produce.queue.ms"}
}
