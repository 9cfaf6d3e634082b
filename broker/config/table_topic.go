package config

import "strconv"

// The names of topic settings that are used in code.
const (
	CleanupPolicy            = "cleanup.policy"
	CompressedValidation     = "millrace.compressed.validation"
	CompressionType          = "compression.type"
	DeleteRetentionMs        = "delete.retention.ms"
	FlushMessages            = "flush.messages"
	FlushMs                  = "flush.ms"
	IndexIntervalBytes       = "index.interval.bytes"
	LocalRetentionBytes      = "local.retention.bytes"
	LocalRetentionMs         = "local.retention.ms"
	MaxCompactionLagMs       = "max.compaction.lag.ms"
	MaxRecordBytes           = "max.decompressed.message.bytes"
	MaxMessageBytes          = "max.message.bytes"
	MessageTimestampAfterMs  = "message.timestamp.after.max.ms"
	MessageTimestampBeforeMs = "message.timestamp.before.max.ms"
	MessageTimestampType     = "message.timestamp.type"
	MinCleanableDirtyRatio   = "min.cleanable.dirty.ratio"
	MinCompactionLagMs       = "min.compaction.lag.ms"
	MinInsyncReplicas        = "min.insync.replicas"
	RemoteCopyDisable        = "remote.log.copy.disable"
	RemoteDeleteOnDisable    = "remote.log.delete.on.disable"
	RemoteStorageEnable      = "remote.storage.enable"
	RetentionBytes           = "retention.bytes"
	RetentionMs              = "retention.ms"
	SegmentBytes             = "segment.bytes"
	segmentBytesInternal     = "internal.segment.bytes"
	SegmentMs                = "segment.ms"
	TierMissing              = "millrace.tier.missing"
	WriteCaching             = "write.caching"
	// DefaultWriteCaching is the broker setting that is the default of WriteCaching.
	DefaultWriteCaching = "log.write.caching"
)

const (
	maxLong = "9223372036854775807"
	week    = "604800000"

	// Each segment needs a file and a flush. With a file for every few records, one topic could delay all others and the
	// shutdown.
	segmentBytesMin      = 16 << 10
	kafkaSegmentBytesMin = 1 << 20

	// recordBytesMax is the size of Java's largest array, and means no limit.
	recordBytesMax = 2147483639

	ownUploads = "records are uploaded when they fill an object, or after millrace.tier.upload.ms"
	noLevels   = "the broker always uses the default level of each codec"
)

func under(names ...string) []Synonym {
	s := make([]Synonym, len(names))
	for i, n := range names {
		s[i] = Synonym{n, 1}
	}
	return s
}

var (
	segmentMsFamily   = []Synonym{{"log.roll.ms", 1}, {"log.roll.hours", hourMillis}}
	retentionMsFamily = []Synonym{{"log.retention.ms", 1}, {"log.retention.minutes", minuteMillis}, {"log.retention.hours", hourMillis}}
)

const (
	minuteMillis = 60 * 1000
	hourMillis   = 60 * minuteMillis
)

// topicSettings has all settings of a topic, sorted by name.
var topicSettings = []Setting{
	{
		Name: CleanupPolicy, Type: List, Default: "delete", Valid: oneOf("compact", "delete"), Synonyms: under("log.cleanup.policy"),
		Doc: "What happens to old records. delete: segments are removed according to retention.ms and retention.bytes. compact: only the newest record of every key is kept. delete,compact: both. Empty: all records are kept forever.",
	},
	{
		Name: "compression.gzip.level", Type: Int, Default: "-1", Valid: Rule{"[1,...,9] or -1", gzipLevel}, Synonyms: under("compression.gzip.level"),
		Doc: "Compression level for gzip, when the broker compresses.", Inert: noLevels,
	},
	{
		Name: "compression.lz4.level", Type: Int, Default: "9", Valid: between(1, 17), Synonyms: under("compression.lz4.level"),
		Doc: "Compression level for lz4, when the broker compresses.", Inert: noLevels,
	},
	{
		Name: CompressionType, Type: String, Default: "producer", Valid: oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"), Synonyms: under("compression.type"),
		Doc: "Codec of the stored batches. producer: batches are stored as the producer has compressed them, which needs no CPU time in the broker. With other values, the broker recompresses batches that have another codec.",
	},
	{
		Name: "compression.zstd.level", Type: Int, Default: "3", Valid: between(-131072, 22), Synonyms: under("compression.zstd.level"),
		Doc: "Compression level for zstd, when the broker compresses.", Inert: noLevels,
	},
	{
		Name: DeleteRetentionMs, Type: Long, Default: "86400000", Valid: atLeast(0), Synonyms: under("log.cleaner.delete.retention.ms"),
		Doc: "How long a compacted topic keeps tombstones, so that a consumer that reads it from the start within this time sees every deletion.",
	},
	{
		Name: TakesDeadLetters, Type: Boolean, Default: "false",
		Doc: "Whether share groups may write their dead letters to this topic.",
	},
	{
		Name: "file.delete.delay.ms", Type: Long, Default: "60000", Valid: atLeast(0), Synonyms: under("log.segment.delete.delay.ms"),
		Doc: "How long a deleted file stays on disk.", Inert: "a file is deleted when no reader uses it any more",
	},
	{
		Name: FlushMessages, Type: Long, Default: "1", Valid: atLeast(1), Synonyms: under("log.flush.interval.messages"),
		Doc: "This setting never delays a flush: the broker flushes every record as soon as it can, and write.caching decides whether the acknowledgement waits for the flush. The only effect is that a topic on which you set flush.messages=1 does not inherit log.write.caching=true.",
	},
	{
		Name: FlushMs, Type: Long, Default: "1000", Valid: atLeast(0), Synonyms: under("log.flush.interval.ms", "log.flush.scheduler.interval.ms"),
		Doc: "With write.caching=true: a replica stops acknowledging records from memory while an earlier record has waited this long for its flush. This setting never delays a flush. Values above 1000 count as 1000.",
	},
	{
		Name: "follower.replication.throttled.replicas", Type: List, Default: "", Valid: throttled(),
		Doc: "Followers to which follower.replication.throttled.rate of their broker applies, as PARTITION:BROKER, separated by commas; * means all.",
	},
	{
		Name: IndexIntervalBytes, Type: Int, Default: "4096", Valid: atLeast(0), Synonyms: under("log.index.interval.bytes"),
		Doc: "Approximate number of bytes between two entries of the offset index.",
	},
	{
		Name: segmentBytesInternal, Type: Int, Default: "0", Valid: atLeast(0), Hidden: true,
		Doc: "Only for tests: replaces segment.bytes without its lower limit, unless it is 0. Tiny segments slow down the whole broker.",
	},
	{
		Name: "leader.replication.throttled.replicas", Type: List, Default: "", Valid: throttled(),
		Doc: "Replicas to which leader.replication.throttled.rate of their broker applies while they lead, as PARTITION:BROKER, separated by commas; * means all.",
	},
	{
		Name: LocalRetentionBytes, Type: Long, Default: "-2", Valid: atLeast(-2), Synonyms: under("log.local.retention.bytes"),
		Doc: "With tiered storage: bytes per partition that are kept on the broker. Records that are not uploaded yet are always kept. -2 means retention.bytes, -1 no limit.",
	},
	{
		Name: LocalRetentionMs, Type: Long, Default: "-2", Valid: atLeast(-2), Synonyms: under("log.local.retention.ms"),
		Doc: "With tiered storage: how long records are kept on the broker. Records that are not uploaded yet are always kept. -2 means retention.ms, -1 no limit.",
	},
	{
		Name: MaxCompactionLagMs, Type: Long, Default: maxLong, Valid: atLeast(1), Synonyms: under("log.cleaner.max.compaction.lag.ms"),
		Doc: "Maximum time until a new record is compacted.",
	},
	{
		Name: MaxRecordBytes, Type: Int, Default: strconv.Itoa(recordBytesMax), Valid: between(1, recordBytesMax), Synonyms: under(MaxRecordBytes),
		Doc: "Maximum size of one record of a compressed batch, after its decompression. It applies when a batch is produced; records that are stored already remain readable.",
	},
	{
		Name: MaxMessageBytes, Type: Int, Default: "1048588", Valid: atLeast(0), Synonyms: under("message.max.bytes"),
		Doc: "Maximum size of a batch, compressed if the producer compresses it. socket.request.max.bytes limits the size of requests.",
	},
	{
		Name: MessageTimestampAfterMs, Type: Long, Default: "3600000", Valid: atLeast(0), Synonyms: under("log.message.timestamp.after.max.ms"),
		Doc: "With message.timestamp.type=CreateTime: how far a record's timestamp may be after the broker's time. Records with a later timestamp are rejected.",
	},
	{
		Name: MessageTimestampBeforeMs, Type: Long, Default: maxLong, Valid: atLeast(0), Synonyms: under("log.message.timestamp.before.max.ms"),
		Doc: "With message.timestamp.type=CreateTime: how far a record's timestamp may be before the broker's time. Records with an earlier timestamp are rejected.",
	},
	{
		Name: MessageTimestampType, Type: String, Default: "CreateTime", Valid: oneOf("CreateTime", "LogAppendTime"), Synonyms: under("log.message.timestamp.type"),
		Doc: "Whether a record keeps the producer's timestamp (CreateTime) or gets the broker's (LogAppendTime).",
	},
	{
		Name: "millrace.balance.topic.enable", Type: Boolean, Default: "true", Hidden: true,
		Doc: "Whether balancing may move this topic's replicas and change its preferred leaders. Even with false, the controller moves the replicas to repair a partition, to free space on a disk that is filling up, or to drain a node or disk.",
	},
	{
		Name: CompressedValidation, Type: String, Default: "full", Valid: oneOf("full", "header"), Hidden: true,
		Doc: "How compressed batches are checked. full: they are decompressed, and every record is checked. header: only the header and the CRC are checked, which needs far less CPU time. A faulty producer can then store records that stop consumers, or that have wrong timestamps. Batches for a compacted topic or one with max.decompressed.message.bytes, batches that are recompressed, and batches with an implausible header are always checked in full.",
	},
	{
		Name: TierMissing, Type: String, Default: "", Hidden: true,
		Doc: "Set by millrace tier restore: the offsets that the command could not restore, as PARTITION:FIRST-LAST, separated by commas. While the topic has this setting, millrace tier status lists these offsets, and retention does not delete the former cluster's objects that contain them.",
	},
	{
		Name: MinCleanableDirtyRatio, Type: Double, Default: "0.5", Valid: ratio(), Synonyms: under("log.cleaner.min.cleanable.ratio"),
		Doc: "A partition is compacted when at least this share of its log is new since the last compaction.",
	},
	{
		Name: MinCompactionLagMs, Type: Long, Default: "0", Valid: atLeast(0), Synonyms: under("log.cleaner.min.compaction.lag.ms"),
		Doc: "Minimum time until a new record is compacted.",
	},
	{
		Name: MinInsyncReplicas, Type: Int, Default: "1", Valid: atLeast(1), Synonyms: under("min.insync.replicas"),
		Doc: "With acks=all: minimum number of in-sync replicas for a write. Values above the number of replicas mean all replicas. " + agreedOnDefault + " If neither is set, a new cluster of three or more nodes uses 2.",
	},
	{
		Name: "preallocate", Type: Boolean, Default: "false", Synonyms: under("log.preallocate"),
		Doc: "Whether the file of a new segment is allocated in full.", Inert: "records are written to a preallocated write-ahead log first",
	},
	{
		Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", Valid: atLeast(-1), Synonyms: under("log.remote.copy.lag.bytes"),
		Doc: "With tiered storage: how many newer bytes must follow a segment before it is uploaded.", Inert: ownUploads,
	},
	{
		Name: "remote.copy.lag.ms", Type: Long, Default: "0", Valid: atLeast(-1), Synonyms: under("log.remote.copy.lag.ms"),
		Doc: "With tiered storage: how old a segment must be before it is uploaded.", Inert: ownUploads,
	},
	{
		Name: RemoteCopyDisable, Type: Boolean, Default: "false",
		Doc: "With tiered storage: whether uploads are stopped. Records that are already in the store remain readable until retention deletes them. With true, local.retention.ms and local.retention.bytes must be -2, or equal to retention.ms and retention.bytes.",
	},
	{
		Name: RemoteDeleteOnDisable, Type: Boolean, Default: "false",
		Doc: "Must be true to switch remote.storage.enable off. The records that are only in the store are then deleted.",
	},
	{
		Name: RemoteStorageEnable, Type: Boolean, Default: "false",
		Doc: "Whether the topic's records are uploaded to the store of tiered storage (--tier). retention.ms and retention.bytes then cover the local and the uploaded records together. The topic must not be compacted.",
	},
	{
		Name: RetentionBytes, Type: Long, Default: "-1", Synonyms: under("log.retention.bytes"),
		Doc: "With cleanup.policy=delete: maximum size of a partition. Its oldest segments are removed above that. Negative values mean no limit.",
	},
	{
		Name: RetentionMs, Type: Long, Default: week, Valid: atLeast(-1), Synonyms: retentionMsFamily,
		Doc: "With cleanup.policy=delete: a segment is removed when its newest record is older than this. -1 means no limit.",
	},
	{
		Name: SegmentBytes, Type: Int, Default: "1073741824", Valid: atLeast(segmentBytesMin), Synonyms: under("log.segment.bytes"),
		Doc: "Maximum size of a segment, after which a new one starts. Retention and compaction apply only to closed segments.",
	},
	{
		Name: "segment.index.bytes", Type: Int, Default: "10485760", Valid: atLeast(4), Synonyms: under("log.index.size.max.bytes"),
		Doc: "The largest size of a segment's index.", Inert: "indexes have the size that they need",
	},
	{
		Name: "segment.jitter.ms", Type: Long, Default: "0", Valid: atLeast(0), Synonyms: []Synonym{{"log.roll.jitter.ms", 1}, {"log.roll.jitter.hours", hourMillis}},
		Doc: "Maximum random time by which segments are closed earlier, so that they are not all closed at once.", Inert: "closing a segment needs no additional flush",
	},
	{
		Name: SegmentMs, Type: Long, Default: week, Valid: atLeast(1), Synonyms: segmentMsFamily,
		Doc: "The time after which a segment is closed even if it is not full.",
	},
	{
		Name: "unclean.leader.election.enable", Type: Boolean, Default: "false", Synonyms: under("unclean.leader.election.enable"),
		Doc: "Whether a replica that is not in sync may become leader after ten seconds without an in-sync replica. Records may then be lost. " + agreedOnDefault,
	},
	{
		Name: WriteCaching, Type: Boolean, Default: "false", Synonyms: under(DefaultWriteCaching),
		Doc: "Whether records are acknowledged as soon as the in-sync replicas have them in memory, without waiting for the flush. Acknowledged records are lost if all these replicas crash before the flush ends. With one replica, killing the broker's process is enough. Transactions and internal topics always wait for the flush. Write caching needs metadata level 15.",
	},
}
