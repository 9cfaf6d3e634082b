package replicas

import (
	"fmt"
	"maps"
	"slices"
	"sort"
)

// Want describes a partition whose replicas must have all records up to an offset.
type Want struct {
	Topic     string
	Partition int32
	Nodes     []int32
	End       int64 // end offset that every replica must have
	Compacted bool
}

// differencesMax is the maximum number of reported differences per partition.
const differencesMax = 3

// Compare returns the differences between the directories, which are given by node id, for some partitions.
func Compare(directories map[int32]*Directory, wanted []Want) []string {
	var differences []string
	for _, node := range slices.Sorted(maps.Keys(directories)) {
		for _, p := range directories[node].Problems {
			differences = append(differences, fmt.Sprintf("node %d: %s", node, p))
		}
	}
	for _, w := range wanted {
		differences = append(differences, compare(directories, w)...)
	}
	return differences
}

func compare(directories map[int32]*Directory, w Want) []string {
	var differences []string
	say := func(format string, args ...any) {
		if len(differences) < differencesMax {
			differences = append(differences, fmt.Sprintf("%s/%d: ", w.Topic, w.Partition)+fmt.Sprintf(format, args...))
		}
	}
	logs := map[int32]*Log{}
	start, end := int64(0), w.End
	for _, node := range w.Nodes {
		d := directories[node]
		if d == nil || d.Logs[name(w.Topic, w.Partition)] == nil {
			say("node %d holds no replica", node)
			continue
		}
		l := d.Logs[name(w.Topic, w.Partition)]
		if l.End < w.End {
			say("node %d ends at offset %d, its end was %d", node, l.End, w.End)
		}
		if l.HighWatermark > l.End {
			say("node %d ends at offset %d, below its high watermark %d", node, l.End, l.HighWatermark)
		}
		logs[node] = l
		start, end = max(start, l.Start), min(end, l.End)
	}
	nodes := slices.Sorted(maps.Keys(logs))
	difference := difference
	if w.Compacted {
		difference = differenceOfKeys
	}
	for _, node := range nodes {
		if gap := gapOf(logs[node]); gap != "" && !w.Compacted {
			say("node %d: %s", node, gap)
		}
		if node == nodes[0] {
			continue
		}
		if what := difference(logs[nodes[0]], logs[node], start, end); what != "" {
			say("node %d and node %d: %s", nodes[0], node, what)
		}
	}
	return differences
}

// gapOf describes the first gap between the batches of a log; "" if there is none.
func gapOf(l *Log) string {
	next := l.Start
	for i, b := range l.Batches {
		if i == 0 && b.Base < next { // the log starts inside a batch
			next = b.Base
		}
		if b.Base != next {
			return fmt.Sprintf("offset %d was due, there are %v", next, b)
		}
		next = b.Last + 1
	}
	if next != l.End {
		return fmt.Sprintf("the last batch ends at offset %d, the log at %d", next, l.End)
	}
	return ""
}

// difference describes the first difference between two logs in [start, end); "" if there is none.
func difference(a, b *Log, start, end int64) string {
	x, y := window(a.Batches, start, end), window(b.Batches, start, end)
	for i := range max(len(x), len(y)) {
		switch {
		case i >= len(x):
			return fmt.Sprintf("nothing, and %v", y[i])
		case i >= len(y):
			return fmt.Sprintf("%v, and nothing", x[i])
		case x[i] != y[i]:
			return fmt.Sprintf("%v, and %v", x[i], y[i])
		}
	}
	return ""
}

// window returns the batches that overlap [start, end).
func window(batches []Batch, start, end int64) []Batch {
	from := sort.Search(len(batches), func(i int) bool { return batches[i].Last >= start })
	to := sort.Search(len(batches), func(i int) bool { return batches[i].Base >= end })
	return batches[from:max(from, to)]
}

// differenceOfKeys describes the first difference between two compacted logs, for keys whose newest records are in
// [start, end).
func differenceOfKeys(a, b *Log, start, end int64) string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a.Newest)), maps.Keys(b.Newest))
	slices.Sort(keys)
	outside := func(r Record) bool { return r != never && (r.Offset < start || r.Offset >= end) }
	for _, key := range slices.Compact(keys) {
		x, y := a.newest(key), b.newest(key)
		if x == y || outside(x) || outside(y) || x.Deleted && y == never || x == never && y.Deleted {
			continue
		}
		return fmt.Sprintf("key %q %v, and %v", key, x, y)
	}
	return ""
}
