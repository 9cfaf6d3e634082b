package config

import (
	"maps"
	"math"
	"strconv"
	"time"
)

// NodeID returns node.id, or its old name broker.id.
func (b *Broker) NodeID() int32 { return int32(b.long("node.id")) }

// DataDir returns the first of DataDirs.
func (b *Broker) DataDir() string { return b.DataDirs()[0] }

// AdminAddress returns the address of the admin HTTP server; "" if it is off.
func (b *Broker) AdminAddress() string {
	if a := b.get("millrace.admin.address").text; a != "off" {
		return a
	}
	return ""
}

// IO returns millrace.io.
func (b *Broker) IO() string { return b.get("millrace.io").text }

// MirrorTokenFiles is millrace.mirror.token.files.
func (b *Broker) MirrorTokenFiles() []string { return b.get("millrace.mirror.token.files").list }

// LoopAnywhere reports whether millrace.loop.cpu leaves the event loop to the scheduler.
func (b *Broker) LoopAnywhere() bool { return b.get("millrace.loop.cpu").text == "any" }

// ClusterAddress returns the address on which a node of a cluster listens for other nodes.
func (b *Broker) ClusterAddress() string { return b.get("millrace.cluster.address").text }

// ClusterAdvertisedAddress returns the address with which other nodes connect to this one; "" if it is not set.
func (b *Broker) ClusterAdvertisedAddress() string {
	return b.get("millrace.cluster.advertised.address").text
}

// ClusterPeers returns the other nodes, as a comma-separated list of ID@HOST:PORT.
func (b *Broker) ClusterPeers() string { return b.get("millrace.cluster.peers").text }

// ClusterSecretFile returns the file with the nodes' shared secret; "" if there is none.
func (b *Broker) ClusterSecretFile() string { return b.get("millrace.cluster.secret.file").text }

// ClusterTLSFiles returns the PEM files for mutual TLS on the cluster port. All are empty without TLS.
func (b *Broker) ClusterTLSFiles() (certificate, key, ca string) {
	return b.get("millrace.cluster.tls.certificate.file").text, b.get("millrace.cluster.tls.key.file").text, b.get("millrace.cluster.tls.ca.file").text
}

// ClusterTLSOptional reports whether the cluster port also accepts nodes without TLS.
func (b *Broker) ClusterTLSOptional() bool { return b.long("millrace.cluster.tls.optional") == 1 }

// LogLevel returns the lowest level of the process's log lines.
func (b *Broker) LogLevel() string { return b.get("millrace.log.level").text }

// LogFormat returns the format of log lines: text or json.
func (b *Broker) LogFormat() string { return b.get("millrace.log.format").text }

// ShutdownTimeout returns the longest time for a controlled shutdown.
func (b *Broker) ShutdownTimeout() time.Duration { return b.millis("millrace.shutdown.timeout.ms") }

// Static returns the value of a setting in the file or on the command line, and whether there is one.
func (b *Broker) Static(name string) (text string, given bool) {
	text, given = b.static[name]
	return text, given
}

// Without returns the settings without the values in the file and on the command line for these names. It is used for
// settings that have one value for the whole cluster.
func (b *Broker) Without(names ...string) *Broker {
	static := maps.Clone(b.static)
	for _, n := range names {
		delete(static, n)
	}
	return b.over(static)
}

// WithNodeID returns the settings with another node id.
func (b *Broker) WithNodeID(id int32) *Broker {
	if b.NodeID() == id {
		return b
	}
	static := maps.Clone(b.static)
	static["node.id"] = strconv.Itoa(int(id))
	static["broker.id"] = static["node.id"]
	return b.over(static)
}

// over returns the settings with other static values.
func (b *Broker) over(static map[string]string) *Broker {
	c := &Broker{static: static}
	sn := b.current.Load()
	c.current.Store(c.resolve(sn.perBroker, sn.cluster))
	return c
}

// Rack returns broker.rack; "" if there is none.
func (b *Broker) Rack() string { return b.get("broker.rack").text }

// WALDir returns the configured directory of the write-ahead log; "" leaves it where it is.
func (b *Broker) WALDir() string { return b.get("millrace.wal.dir").text }

// WALBytes returns millrace.wal.bytes; for 0 see Sizes.
func (b *Broker) WALBytes() int64 { return b.long("millrace.wal.bytes") }

// CacheBytes returns millrace.tail.cache.bytes. 0 leaves the size to the program that starts the broker.
func (b *Broker) CacheBytes() int64 { return b.long("millrace.tail.cache.bytes") }

// RingBytes returns millrace.tail.ring.bytes; for 0 see Sizes.
func (b *Broker) RingBytes() int64 { return b.long("millrace.tail.ring.bytes") }

// CommitBytesMax returns the largest size of a commit in bytes.
func (b *Broker) CommitBytesMax() int { return int(b.long("millrace.commit.max.bytes")) }

// SocketRequestMaxBytes returns the largest size of a request in bytes.
func (b *Broker) SocketRequestMaxBytes() int {
	return int(max(b.long("socket.request.max.bytes"), 1024))
}

// MaxInflightRequests returns the limit of requests in progress on one connection; 0 means netpoll's default.
func (b *Broker) MaxInflightRequests() int {
	return int(b.long("millrace.max.inflight.requests.per.connection"))
}

// ConnectionsMaxIdle returns how long a connection may be idle before it is closed.
func (b *Broker) ConnectionsMaxIdle() time.Duration {
	if b.long("connections.max.idle.ms") < 0 {
		return century
	}
	return max(b.millis("connections.max.idle.ms"), time.Millisecond)
}

// FailedLoginDelay returns the delay of the answer to a failed login.
func (b *Broker) FailedLoginDelay() time.Duration {
	return b.millis("connection.failed.authentication.delay.ms")
}

// FrameTimeout returns how long a connection may stop in the middle of a request before it is closed.
func (b *Broker) FrameTimeout() time.Duration { return b.millis("millrace.frame.timeout.ms") }

// ConnectionMemoryBytes returns the memory limit of one connection; 0 means netpoll's default.
func (b *Broker) ConnectionMemoryBytes() int64 { return b.long("millrace.connection.memory.bytes") }

// FetchMaxBytes returns the largest size of the records in an answer to Fetch.
func (b *Broker) FetchMaxBytes() int { return int(b.long("fetch.max.bytes")) }

// FetchSessionSlots returns the limit of fetch sessions.
func (b *Broker) FetchSessionSlots() int {
	return int(b.long("max.incremental.fetch.session.cache.slots"))
}

// TelemetryMaxBytes returns the largest size of one push of client metrics.
func (b *Broker) TelemetryMaxBytes() int { return int(b.long("telemetry.max.bytes")) }

// AutoCreateTopics reports whether a metadata request may create missing topics.
func (b *Broker) AutoCreateTopics() bool { return b.long("auto.create.topics.enable") == 1 }

// DeleteTopics reports whether topics can be deleted.
func (b *Broker) DeleteTopics() bool { return b.long("delete.topic.enable") == 1 }

// NumPartitions returns the default number of partitions of a new topic.
func (b *Broker) NumPartitions() int32 { return int32(b.long("num.partitions")) }

// DefaultReplicationFactor returns the default number of replicas of a new topic. If it is not set explicitly, it is at
// most the number of known brokers.
func (b *Broker) DefaultReplicationFactor(brokers int) int {
	return b.factor("default.replication.factor", brokers)
}

// OffsetsTopicPartitions returns the number of partitions of __consumer_offsets.
func (b *Broker) OffsetsTopicPartitions() int32 {
	return int32(b.long("offsets.topic.num.partitions"))
}

// OffsetsTopicReplicationFactor is like DefaultReplicationFactor, for
// __consumer_offsets.
func (b *Broker) OffsetsTopicReplicationFactor(brokers int) int {
	return b.factor("offsets.topic.replication.factor", brokers)
}

func (b *Broker) factor(name string, brokers int) int {
	n := int(b.long(name))
	if !b.isGiven(name) {
		n = max(1, min(n, brokers))
	}
	return n
}

// BrokerSessionTimeout returns for how long producers wait at a broker that does not reach the controller; 0 if that is not set.
func BrokerSessionTimeout(b *Broker) time.Duration {
	if !b.get("broker.session.timeout.ms").set {
		return 0
	}
	return b.millis("broker.session.timeout.ms")
}

// ReplicaLagTime returns how long a follower may lack records and remain in the ISR.
func (b *Broker) ReplicaLagTime() time.Duration {
	return b.millis("replica.lag.time.max.ms")
}

// ReplicaLagMessages returns how many records a follower in the ISR may lack; 0 means no limit.
func (b *Broker) ReplicaLagMessages() int64 {
	if v := b.get("millrace.replica.lag.max.messages"); v.set {
		return v.n
	}
	return b.long("replica.lag.max.messages")
}

// LeaderThrottledRate returns the limit in bytes a second for all throttled replicas that this broker leads; 0 means no
// limit.
func (b *Broker) LeaderThrottledRate() int64 { return b.rate("leader.replication.throttled.rate") }

// FollowerThrottledRate returns the limit in bytes a second for all throttled replicas that follow on this broker; 0
// means no limit.
func (b *Broker) FollowerThrottledRate() int64 { return b.rate("follower.replication.throttled.rate") }

func (b *Broker) rate(name string) int64 {
	if rate := b.long(name); rate < math.MaxInt64 {
		return max(rate, 1)
	}
	return 0
}

// The supported values of replica.selector.class. They are Kafka's class names.
const (
	leaderSelector = "org.apache.kafka.common.replica.LeaderSelector"
	rackSelector   = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
)

// RackAwareReads reports whether consumers are redirected to followers in their rack (KIP-392).
func (b *Broker) RackAwareReads() bool { return b.get("replica.selector.class").text == rackSelector }

// The internal topics whose settings a broker's file has.
const (
	OffsetsTopic     = "__consumer_offsets"
	TransactionTopic = "__transaction_state"
)

// OffsetsTopicConfigs returns the topic settings for a new __consumer_offsets.
func (b *Broker) OffsetsTopicConfigs() map[string]string {
	return map[string]string{
		CleanupPolicy: "compact",
		SegmentBytes:  strconv.FormatInt(max(b.long("offsets.topic.segment.bytes"), segmentBytesMin), 10),
	}
}

// OffsetMetadataMaxBytes returns the largest size of the metadata of a committed offset.
func (b *Broker) OffsetMetadataMaxBytes() int { return int(b.long("offset.metadata.max.bytes")) }

// RetentionCheckInterval returns the interval between applications of retention.ms.
func (b *Broker) RetentionCheckInterval() time.Duration {
	return b.millis("log.retention.check.interval.ms")
}

// OffsetsRetention returns how long the offsets of an empty group are kept.
func (b *Broker) OffsetsRetention() time.Duration {
	return b.duration("offsets.retention.minutes", time.Minute)
}

// OffsetsRetentionCheckInterval returns the interval between searches for expired offsets.
func (b *Broker) OffsetsRetentionCheckInterval() time.Duration {
	return b.millis("offsets.retention.check.interval.ms")
}

// GroupMinSessionTimeout returns the shortest session timeout that a member may request.
func (b *Broker) GroupMinSessionTimeout() time.Duration {
	return max(b.millis("group.min.session.timeout.ms"), 0)
}

// GroupMaxSessionTimeout returns the longest session timeout that a member may request.
func (b *Broker) GroupMaxSessionTimeout() time.Duration {
	return b.millis("group.max.session.timeout.ms")
}

// GroupInitialRebalanceDelay returns how long a new group waits for more members before its first rebalance.
func (b *Broker) GroupInitialRebalanceDelay() time.Duration {
	return max(b.millis("group.initial.rebalance.delay.ms"), 0)
}

// GroupMaxSize returns the limit of members in a group.
func (b *Broker) GroupMaxSize() int { return int(b.long("group.max.size")) }
