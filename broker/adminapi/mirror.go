package adminapi

import "millrace/raft"

// awaitsMirror reports whether a topic must not be created on first use, because a mirror would copy a topic of this name.
func (h *Handlers) awaitsMirror(img *raft.Image, topic string) bool {
	m := img.MirrorSelecting(topic)
	if m != nil && h.collided.Allow(h.now()) {
		h.log.Warn("topic not auto-created: a mirror selects its name; create it at the source, or with millrace topic create", "topic", topic, "mirror", m.Name)
	}
	return m != nil
}

// Placer returns a function that assigns replicas to count new partitions of a topic. A new topic gets the default
// replication factor.
func (h *Handlers) Placer(img *raft.Image) func(topic string, count int) ([][]int32, error) {
	places := placer{index: &h.topicIndex, img: img}
	return func(topic string, count int) ([][]int32, error) {
		if t := img.Topic(topic); t != nil {
			first := t.Partitions.At(0)
			return places.place(topic, t.Partitions.Len(), count, len(first.Replicas)-len(first.Removing))
		}
		return places.place(topic, 0, count, h.member.ReplicationFactor(h.conf.DefaultReplicationFactor(knownBrokers(img))))
	}
}
