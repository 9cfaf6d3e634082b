package config

import "time"

// The names of broker settings for tiered storage that are used in code.
const (
	TierURL    = "millrace.tier.url"
	TierSwitch = "remote.log.storage.system.enable"
)

const noTierPlugins = "tiered storage is built in and needs no plugin: --tier names the store"

// tierSettings has the broker settings of tiered storage.
var tierSettings = []Setting{
	{
		Name: "millrace.tier.cache.bytes", Type: Long, Default: "1073741824", Valid: atLeast(16 << 20), Update: ClusterWide,
		Doc: "Disk space for records that were downloaded from the store, in the folder tier-cache of the data directory that holds the metadata. Each partition that is read from the store at the same time needs 4 MiB, and 68 MiB for full speed.",
	},
	{
		Name: "millrace.tier.upload.ms", Type: Long, Default: "3600000", Valid: atLeast(1), Update: ClusterWide,
		Doc: "Records of a tiered topic are uploaded after this time at the latest, even if their segment is not closed. If you must restore a topic from the store, you lose the newest records of about this period.",
	},
	{
		Name: TierURL, Type: String, Unset: true,
		Doc: "The store for tiered topics, the same on all nodes: s3://BUCKET/PREFIX, optionally with ?endpoint=URL, region=NAME and path-style=true|false, or file:///PATH of a directory that all nodes have mounted.",
	},
	{
		Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", Valid: atLeast(1), Update: ClusterWide,
		Doc: "How long a Fetch request waits for a download from the store. The download goes on after the response.",
	},
	{
		Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Valid: atLeast(1), Update: ClusterWide,
		Doc: "How long a ListOffsets request without a timeout of its own may search the store.",
	},
	{
		Name: "remote.log.manager.copy.max.bytes.per.second", Type: Long, Default: maxLong, Valid: atLeast(1), Update: ClusterWide,
		Doc: "Maximum rate of a broker's uploads to the store.",
	},
	{
		Name: "remote.log.manager.fetch.max.bytes.per.second", Type: Long, Default: maxLong, Valid: atLeast(1), Update: ClusterWide,
		Doc: "Maximum rate of a broker's downloads from the store.",
	},
	{
		Name: "remote.log.manager.task.interval.ms", Type: Long, Default: "30000", Valid: atLeast(1),
		Doc: "How often a leader checks whether records of a tiered partition are due for upload or deletion.",
	},
	{
		Name: TierSwitch, Type: Boolean, Default: "false",
		Doc: "Whether the broker has tiered storage. The broker derives this value: it is true if millrace.tier.url is set, and false otherwise.",
	},
}

// Tier has the broker's settings for tiered storage.
type Tier struct {
	CacheBytes                              int64
	UploadAfter, TaskInterval               time.Duration
	CopyBytesPerSecond, FetchBytesPerSecond int64
}

// Tier returns the current settings for tiered storage.
func (b *Broker) Tier() Tier {
	return Tier{
		CacheBytes:          b.long("millrace.tier.cache.bytes"),
		UploadAfter:         b.millis("millrace.tier.upload.ms"),
		TaskInterval:        b.millis("remote.log.manager.task.interval.ms"),
		CopyBytesPerSecond:  b.long("remote.log.manager.copy.max.bytes.per.second"),
		FetchBytesPerSecond: b.long("remote.log.manager.fetch.max.bytes.per.second"),
	}
}

// TierURL returns the URL of the store, which is empty if the broker has none.
func (b *Broker) TierURL() string { return b.static[TierURL] }

// RemoteFetchMaxWait returns how long a Fetch request waits for a download.
func (b *Broker) RemoteFetchMaxWait() time.Duration { return b.millis("remote.fetch.max.wait.ms") }

// RemoteListOffsetsTimeout returns how long a ListOffsets request without a timeout may search the store.
func (b *Broker) RemoteListOffsetsTimeout() time.Duration {
	return b.millis("remote.list.offsets.request.timeout.ms")
}

// deriveTierSwitch makes Kafka's switch, which tools read, say whether there is a store.
func (b *Broker) deriveTierSwitch() {
	delete(b.static, TierSwitch)
	if b.TierURL() != "" {
		b.static[TierSwitch] = "true"
	}
}
