package config

import (
	"time"

	"millrace/engine"
)

// EngineConfig converts a topic's settings to those of its logs in the engine.
func EngineConfig(t Topic) engine.LogConfig {
	localBytes, localMillis := t.LocalRetention()
	return engine.LogConfig{
		SegmentBytes:             t.SegmentBytes,
		SegmentMillis:            t.SegmentMs,
		RetentionBytes:           max(t.RetentionBytes, -1),
		RetentionMillis:          max(t.RetentionMs, -1),
		Caching:                  t.WriteCaching,
		CachedMillis:             max(t.FlushMs, 0),
		DeleteRetentionMillis:    t.DeleteRetentionMs,
		MinCompactionLagMillis:   t.MinCompactionLagMs,
		MaxCompactionLagMillis:   t.MaxCompactionLagMs,
		Compact:                  t.Compact,
		Delete:                   t.Delete,
		MinCleanableRatio:        t.MinCleanableDirtyRatio,
		IndexIntervalBytes:       t.IndexIntervalBytes,
		ProducerExpirationMillis: t.ProducerIDExpirationMillis,
		TimestampLogAppend:       t.LogAppendTime,
		Tiered:                   t.Tier.Enabled,
		LocalRetentionBytes:      localBytes,
		LocalRetentionMillis:     localMillis,
	}
}

// Cleaner returns the limits for compaction.
func (b *Broker) Cleaner() engine.CleanerOptions {
	return engine.CleanerOptions{
		Threads:        int(b.long("log.cleaner.threads")),
		DedupeBytes:    b.long("log.cleaner.dedupe.buffer.size"),
		BytesPerSecond: max(b.get("log.cleaner.io.max.bytes.per.second").f, 1),
		Backoff:        max(b.millis("log.cleaner.backoff.ms"), time.Millisecond),
	}
}

// Keep returns which batches stay in kept WAL files, and for how long.
func (b *Broker) Keep() engine.KeepOptions {
	short := b.get("millrace.wal.keep.short.batches").text
	if short == "auto" && (b.isGiven("millrace.wal.keep.batch.bytes") || b.isGiven("millrace.wal.keep.bytes.per.second")) {
		short = "always"
	}
	return engine.KeepOptions{
		OnDemand:       short != "always",
		BatchBytes:     int(max(0, b.long("millrace.wal.keep.batch.bytes"))),
		BytesPerSecond: b.long("millrace.wal.keep.bytes.per.second"),
		EraseAfter:     time.Duration(b.long("millrace.wal.erase.ms")) * time.Millisecond,
	}
}

// NewReadMemory returns the memory for reads of kept WAL files. spare is that of engine.CacheOptions.
func (b *Broker) NewReadMemory(s Sizes, spare func() int64) *engine.ReadMemory {
	return engine.NewReadMemory(s.ReadBufferBytes, b.long("millrace.read.map.bytes"), spare)
}
