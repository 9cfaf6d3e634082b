package overview

import (
	"cmp"
	"slices"

	"millrace/broker/coordinator/group"
	"millrace/broker/monitor/lag"
)

// fromStart is the lag in one topic of a group that has committed nothing. It is the same for all groups, so the lag of a
// group is computed from it and the group's commits, without a visit to the other partitions.
type fromStart struct {
	partitions []PartitionLag // by index
	byAge      []int32        // their indexes: the oldest first, then those of unknown age, then the others
	records    int64          // sum of the known lags
	unknown    int            // partitions whose lag is unknown
}

// fromStart returns the lag from the start of a topic of the image. It must not be called before the timestamps are known.
func (m *measurement) fromStart(topic string) *fromStart {
	if f := m.starts[topic]; f != nil {
		return f
	}
	f := new(fromStart)
	for _, p := range m.partitions(&group.Summary{}, &group.TopicCommits{Topic: topic}) {
		f.partitions, f.byAge = append(f.partitions, p), append(f.byAge, p.Partition)
		if f.records += max(p.Records, 0); p.Records < 0 {
			f.unknown++
		}
	}
	slices.SortFunc(f.byAge, func(i, j int32) int {
		a, b := f.partitions[i].Age, f.partitions[j].Age
		return cmp.Or(cmp.Compare(max(b, 0), max(a, 0)), cmp.Compare(a, b))
	})
	m.starts[topic] = f
	return f
}

// uncommitted returns the lag of a group in those partitions of a topic in which it has no commit, and their number.
func (m *measurement) uncommitted(g *group.Summary, topic *group.TopicCommits) (sum lag.Total, partitions int) {
	if g.Shares() {
		return sum, 0
	}
	f := m.fromStart(topic.Topic)
	records, unknown, partitions := f.records, f.unknown, len(f.partitions)
	for _, p := range m.committed(g, topic) {
		start := f.partitions[p.Partition].Records
		if records, partitions = records-max(start, 0), partitions-1; start < 0 {
			unknown--
		}
	}
	sum = lag.Total{Records: records, Partial: unknown > 0}
	for _, i := range f.byAge {
		if _, has := findCommit(topic, i); !has {
			sum.Add(0, f.partitions[i].Age)
			break
		}
	}
	return sum, partitions
}
