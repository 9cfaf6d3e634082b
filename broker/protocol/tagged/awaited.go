package tagged

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitedTag is in a partition of a DescribeTopicPartitions response while the partition recovers.
const awaitedTag = 0x4d57

// SetAwaited names the nodes for which a partition without a leader waits.
func SetAwaited(p *kmsg.DescribeTopicPartitionsResponseTopicPartition, nodes []int32) {
	b, _ := json.Marshal(nodes) // numbers cannot fail
	p.UnknownTags.Set(awaitedTag, b)
}

// Awaited returns the nodes of SetAwaited, or nil.
func Awaited(p *kmsg.DescribeTopicPartitionsResponseTopicPartition) (nodes []int32) {
	p.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == awaitedTag && json.Unmarshal(b, &nodes) != nil {
			nodes = nil
		}
	})
	return nodes
}
