package share

import (
	"slices"

	"millrace/broker/coordinator/group/record"
)

// Starts returns the start offsets in a topic by partition, without those that are ByPolicy.
func (g *Group) Starts(topic record.TopicID) map[int32]int64 {
	starts := make(map[int32]int64, len(g.states[topic]))
	for partition, st := range g.states[topic] {
		if st.Start != ByPolicy {
			starts[partition] = st.Start
		}
	}
	return starts
}

// HasState reports whether the group has a state in a topic.
func (g *Group) HasState(topic record.TopicID) bool { return len(g.states[topic]) > 0 }

// Acknowledges reports whether a leader's next state of a partition shows that a member is done with a record.
func (g *Group) Acknowledges(topic record.TopicID, partition int32, next *record.ShareState) bool {
	st := g.state(place{topic, partition})
	return st != nil && st.Start != ByPolicy && next.Start > st.Start ||
		slices.ContainsFunc(next.Runs, func(r record.ShareRun) bool { return r.State != 0 })
}
