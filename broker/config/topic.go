package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Topic has the resolved settings of one topic.
type Topic struct {
	Compact, Delete            bool   // cleanup.policy
	CompressionType            string // "producer", "uncompressed" or a codec
	TrustCompressed            bool   // millrace.compressed.validation=header
	DeleteRetentionMs          int64
	WriteCaching               bool
	FlushMs                    int64
	IndexIntervalBytes         int
	MaxCompactionLagMs         int64
	MaxMessageBytes            int
	MaxRecordBytes             int // of a record in a compressed batch; 0 means no limit
	LogAppendTime              bool
	MessageTimestampAfterMs    int64
	MessageTimestampBeforeMs   int64
	MinCleanableDirtyRatio     float64
	MinCompactionLagMs         int64
	RetentionBytes             int64
	RetentionMs                int64
	SegmentBytes               int64
	SegmentMs                  int64
	ProducerIDExpirationMillis int64
	LeaderThrottled            []string // "*" alone, or partition:broker pairs
	FollowerThrottled          []string
	Tier                       TopicTier
}

// Topic returns a topic's settings. Invalid overrides, which another version may have written, are ignored.
func (b *Broker) Topic(overrides map[string]string) Topic {
	sn := b.current.Load()
	get := func(name string) value { return b.topicValue(sn, topicByName[name], overrides) }
	t := Topic{
		CompressionType:            get(CompressionType).text,
		TrustCompressed:            get(CompressedValidation).text == "header",
		DeleteRetentionMs:          get(DeleteRetentionMs).n,
		WriteCaching:               get(WriteCaching).n == 1 && (has(overrides, WriteCaching) || !has(overrides, FlushMessages) || get(FlushMessages).n > 1),
		FlushMs:                    get(FlushMs).n,
		IndexIntervalBytes:         int(get(IndexIntervalBytes).n),
		MaxCompactionLagMs:         get(MaxCompactionLagMs).n,
		MaxMessageBytes:            int(get(MaxMessageBytes).n),
		LogAppendTime:              get(MessageTimestampType).text == "LogAppendTime",
		MessageTimestampAfterMs:    get(MessageTimestampAfterMs).n,
		MessageTimestampBeforeMs:   get(MessageTimestampBeforeMs).n,
		MinCleanableDirtyRatio:     get(MinCleanableDirtyRatio).f,
		MinCompactionLagMs:         get(MinCompactionLagMs).n,
		RetentionBytes:             get(RetentionBytes).n,
		RetentionMs:                get(RetentionMs).n,
		SegmentBytes:               cmp.Or(get(segmentBytesInternal).n, get(SegmentBytes).n),
		SegmentMs:                  get(SegmentMs).n,
		ProducerIDExpirationMillis: sn.values["producer.id.expiration.ms"].n,
		LeaderThrottled:            get("leader.replication.throttled.replicas").list,
		FollowerThrottled:          get("follower.replication.throttled.replicas").list,
		Tier: TopicTier{
			Enabled:             get(RemoteStorageEnable).n == 1,
			CopyDisabled:        get(RemoteCopyDisable).n == 1,
			DeleteOnDisable:     get(RemoteDeleteOnDisable).n == 1,
			LocalRetentionBytes: get(LocalRetentionBytes).n,
			LocalRetentionMs:    get(LocalRetentionMs).n,
		},
	}
	if n := get(MaxRecordBytes).n; n < recordBytesMax {
		t.MaxRecordBytes = int(n)
	}
	policy := get(CleanupPolicy).list
	t.Compact, t.Delete = slices.Contains(policy, "compact"), slices.Contains(policy, "delete")
	return t
}

// topicValue returns the value of one topic setting. The package documentation has the order of precedence.
func (b *Broker) topicValue(sn *snapshot, s *Setting, overrides map[string]string) value {
	if text, ok := overrides[s.Name]; ok {
		if v, err := s.parse(text); err == nil {
			return v
		}
	}
	for _, syn := range sn.precedence(s) {
		if v := sn.values[syn.Name]; v.set {
			if syn.Scale != 1 {
				v.n = saturate(v.n, syn.Scale)
				v.text = fmt.Sprint(v.n)
			}
			return v
		}
	}
	return mustParse(s, s.Default)
}

// checkTopic checks combinations of topic settings.
func (b *Broker) checkTopic(t Topic) error {
	if t.MinCompactionLagMs > t.MaxCompactionLagMs {
		return invalid(MinCompactionLagMs, "conflict topic config setting %s (%d) > %s (%d)",
			MinCompactionLagMs, t.MinCompactionLagMs, MaxCompactionLagMs, t.MaxCompactionLagMs)
	}
	return b.checkTier(t)
}

// checkTopicDefaults checks the settings of a topic without overrides.
func (b *Broker) checkTopicDefaults() error {
	t := b.Topic(nil)
	if err := b.checkTopic(t); err != nil || b.TierURL() == "" {
		return err
	}
	return t.checkLocalRetention()
}

// ValidateBroker checks dynamic broker settings, for one broker or for all. Each must be known, valid and changeable
// while the broker runs.
func (b *Broker) ValidateBroker(values map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		s := brokerByName[name]
		if s == nil {
			return unknownBroker(name)
		}
		if s.Update == ReadOnly {
			return readOnly(name)
		}
		if _, err := s.parseDynamic(values[name]); err != nil {
			return err
		}
	}
	// Check the effect of the new defaults on a topic without overrides.
	trial := &Broker{static: b.static}
	merged := b.dynamic()
	maps.Copy(merged, values)
	trial.current.Store(trial.resolve(nil, merged))
	return trial.checkTopicDefaults()
}
