package replica

import (
	"sync/atomic"

	"millrace/engine"
	"millrace/engine/batch"
)

// Settings are the topic settings that are needed for each batch, resolved from the topic's and the broker's
// configuration.
type Settings struct {
	MaxMessageBytes          int
	MaxRecordBytes           int // of a record in a compressed batch; 0 means no limit
	LogAppendTime            bool
	RequireKeys              bool         // the topic is compacted
	TrustCompressed          bool         // the records of compressed batches need not be checked
	Codec                    *batch.Codec // of stored batches; nil: the one that each producer chose
	TimestampBeforeMaxMillis int64
	TimestampAfterMaxMillis  int64
	Engine                   engine.LogConfig

	LeaderThrottled, FollowerThrottled *Throttled
	Mirror                             MirrorSettings // the Set fills it in
}

// Topic is a topic of which this broker has replicas.
type Topic struct {
	Name     string
	ID       [16]byte
	Internal bool

	settings atomic.Pointer[Settings]
	parts    atomic.Pointer[[]*Partition] // by partition index; nil where this broker has no replica
	traffic  topicTraffic
}

// Settings returns the topic's current settings.
func (t *Topic) Settings() *Settings { return t.settings.Load() }

// Partition returns one partition, or nil when this broker has no replica.
func (t *Topic) Partition(index int32) *Partition {
	parts := *t.parts.Load()
	if index < 0 || int(index) >= len(parts) {
		return nil
	}
	return parts[index]
}

// Partitions returns the topic's partitions by index; entries may be nil.
func (t *Topic) Partitions() []*Partition { return *t.parts.Load() }
