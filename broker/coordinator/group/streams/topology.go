package streams

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topology"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka's status codes in answers to heartbeats. Package topology has the others.
const (
	staleTopology       int8 = 0
	shutdownApplication int8 = 4
	assignmentDelayed   int8 = 5
)

// configured is the group's topology, configured for the topics that exist. It is computed again when topics change.
type configured struct {
	topology.Configured
	known   bool   // false if it must be computed
	version uint64 // version of the cluster's topics
	hash    int64  // of the topology's topics, see hashOf
}

func (c *configured) forget() { c.known = false }

// ready reports whether all topics exist and have suitable partition counts.
func (c *configured) ready() bool { return c.Problem == nil }

// subtopology returns a subtopology by its id; nil if there is none.
func (c *configured) subtopology(id string) *topology.ConfiguredSubtopology {
	i, ok := slices.BinarySearchFunc(c.Subtopologies, id, func(s topology.ConfiguredSubtopology, id string) int { return cmp.Compare(s.ID, id) })
	if !ok {
		return nil
	}
	return &c.Subtopologies[i]
}

// configure returns the group's topology, configured for the current topics.
func (g *Group) configure(s *Step) *configured {
	if c := &g.configured; !c.known || c.version != s.Topics.Version() {
		was := *c
		g.configured = configureFor(s, g.topology)
		if g.places.epoch > 0 && (!was.known || was.hash != c.hash) { // an epoch of 0 means that no member has had an endpoint
			g.places.forget()
		}
	}
	return &g.configured
}

func configureFor(s *Step, t *record.Topology) configured {
	c := configured{known: true, version: s.Topics.Version()}
	if t == nil {
		return c
	}
	c.Configured = topology.Configure(t.Subtopologies, func(topic string) int32 {
		_, partitions, _ := s.Topics.Topic(topic)
		return partitions
	})
	c.hash = hashOf(s, t)
	return c
}

// hashOf returns a hash of the topology's existing topics with their ids and partition counts, 0 if there are none. It is stored in the
// log: with another function each group would rebalance after an upgrade of the broker.
func hashOf(s *Step, t *record.Topology) int64 {
	h, some := fnv.New64a(), false
	for _, name := range slices.Sorted(maps.Keys(topicsOf(t))) {
		if id, partitions, ok := s.Topics.Topic(name); ok {
			some = true
			_, _ = h.Write(binary.BigEndian.AppendUint32(id[:], uint32(partitions)))
		}
	}
	if !some {
		return 0
	}
	return int64(h.Sum64())
}

// topicsOf returns the names of the topics that the application reads, and of its changelogs.
func topicsOf(t *record.Topology) map[string]struct{} {
	names := map[string]struct{}{}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, name := range s.Sources {
			names[name] = struct{}{}
		}
		for _, list := range [...][]topology.Topic{s.RepartitionSources, s.Changelogs} {
			for j := range list {
				names[list[j].Name] = struct{}{}
			}
		}
	}
	return names
}

// readerOf returns the first subtopology that reads a topic.
func (g *Group) readerOf(topic string) (id string, ok bool) {
	if g.readers == nil && g.topology != nil {
		g.readers = map[string]string{}
		for _, s := range slices.Backward(g.topology.Subtopologies) {
			for _, name := range s.Sources {
				g.readers[name] = s.ID
			}
			for _, t := range s.RepartitionSources {
				g.readers[t.Name] = s.ID
			}
		}
	}
	id, ok = g.readers[topic]
	return id, ok
}

// SubscribedTo reports whether the group has members and reads a topic.
func (g *Group) SubscribedTo(topic string) bool {
	_, ok := g.readerOf(topic)
	return ok && g.joined > 0
}

// assignmentSettings returns the settings that affect the assignment, for the record of the epoch.
func assignmentSettings(s *Settings) []topology.Setting {
	return []topology.Setting{{Name: "num.standby.replicas", Value: strconv.Itoa(s.Standbys)}}
}

// sameTopology reports whether two topologies have the same record.
func sameTopology(a, b *record.Topology) bool { return bytes.Equal(a.Append(nil), b.Append(nil)) }

// topologyOf returns the topology in a request as a record.
func topologyOf(q *kmsg.StreamsGroupHeartbeatRequestTopology) *record.Topology {
	t := &record.Topology{Epoch: q.Epoch}
	for i := range q.Subtopologies {
		s := &q.Subtopologies[i]
		sub := topology.Subtopology{
			ID: s.SubtopologyID, Sources: s.SourceTopics, SourceRegexes: s.SourceTopicRegex,
			Changelogs: topicInfos(s.StateChangelogTopics), RepartitionSinks: s.RepartitionSinkTopics, RepartitionSources: topicInfos(s.RepartitionSourceTopics),
		}
		for _, c := range s.CopartitionGroups {
			sub.Copartitions = append(sub.Copartitions, topology.Copartition{Sources: c.SourceTopics, SourceRegexes: c.SourceTopicRegex, RepartitionSources: c.RepartitionSourceTopics})
		}
		t.Subtopologies = append(t.Subtopologies, sub)
	}
	slices.SortFunc(t.Subtopologies, func(a, b topology.Subtopology) int { return cmp.Compare(a.ID, b.ID) })
	return t
}

func topicInfos(list []kmsg.TopicInfo) []topology.Topic {
	topics := make([]topology.Topic, 0, len(list))
	for i := range list {
		t := topology.Topic{Name: list[i].Topic, Partitions: list[i].NumPartitions, Replicas: list[i].ReplicationFactor}
		for _, c := range list[i].Configs {
			t.Settings = append(t.Settings, topology.Setting{Name: c.Key, Value: c.Value})
		}
		topics = append(topics, t)
	}
	return topics
}
