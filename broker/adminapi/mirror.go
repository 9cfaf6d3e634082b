package adminapi

import (
	"context"

	"millrace/broker/request"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MirrorHandler handles the mirror command that a DescribeCluster request carries. It returns nil if there is none.
type MirrorHandler func(context.Context, *request.Context, *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse

// ServeMirrors sets the handler of the mirror commands. It must be called before the first request.
func (h *Handlers) ServeMirrors(handle MirrorHandler) { h.mirrors = handle }

func (h *Handlers) mirrorCommand(ctx context.Context, rc *request.Context, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	if h.mirrors == nil {
		return nil
	}
	return h.mirrors(ctx, rc, req)
}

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
