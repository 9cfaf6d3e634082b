package config

// brokerSettings has Kafka's broker settings that are not the default of a topic setting. Those are derived from the
// topic settings (see tables.go).
var brokerSettings = []Setting{
	{
		Name: "advertised.listeners", Type: List, Unset: true,
		Doc: "The addresses that clients use to connect to this broker, as NAME://host:port, for the names in listeners. A client gets each broker's address for the listener that it is connected to, and does not see brokers without such an address. Default: the value of listeners, with the host name instead of wildcard addresses.",
	},
	{
		Name: "auto.create.topics.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether a topic is created when a client first requests its metadata.",
	},
	{
		Name: "auto.leader.rebalance.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether the preferred replica, the first one in the list, becomes leader again some time after it has returned. " + agreedOn,
	},
	{
		Name: "broker.id", Type: Int, Default: "1", Valid: atLeast(0), Synonyms: nodeIDFamily,
		Doc: "The old name of node.id.",
	},
	{
		Name: "broker.rack", Type: String, Unset: true,
		Doc: "The rack or zone of this broker. Clients can see it.",
	},
	{
		Name: "broker.session.timeout.ms", Type: Int, Unset: true, Valid: atLeast(1),
		Foreign: "it is not a number from 1 to 2147483647, so a broker that reaches no majority of the voters refuses producers after 2.5 seconds",
		Doc: "For how long producers wait at a broker that reaches no majority of the voters, before it refuses them and sends them to other nodes. " +
			"If it is not set, or below 2500, that time is 2.5 seconds. Unlike in Kafka, it does not delay the replacement of a dead leader.",
	},
	{
		Name: "connections.max.idle.ms", Type: Long, Default: "600000",
		Doc: "Connections without a request for this time are closed. Negative values disable this.",
	},
	{
		Name: cordonedDirs, Type: List, Default: "", Update: ClusterWide,
		Doc: "Data directories that get no new replicas; * means all. A broker whose directories are all cordoned is left out when partitions are placed. It is set for one broker, not for the cluster.",
	},
	{
		Name: "default.replication.factor", Type: Int, Default: "3", Valid: between(1, 32767), Update: ClusterWide, InKafka: anyValue(),
		Doc: "Replication factor of topics for which the request has none. If this is not set, a cluster with fewer brokers uses one replica per broker.",
	},
	{
		Name: "delete.topic.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether topics can be deleted.",
	},
	{
		Name: "fetch.max.bytes", Type: Int, Default: "57671680", Valid: atLeast(1024),
		Doc: "Maximum bytes of records in a Fetch response, regardless of the client's limit. One batch is returned even if it is larger.",
	},
	{
		Name: "follower.replication.throttled.rate", Type: Long, Default: maxLong, Valid: atLeast(0), Update: ClusterWide, Hidden: true,
		Doc: "Maximum bytes per second that this broker replicates as a follower, over all replicas in follower.replication.throttled.replicas of their topics. Replicas that are in sync count, but are never throttled.",
	},
	{
		Name: "group.initial.rebalance.delay.ms", Type: Int, Default: "3000",
		Doc: "How long a new group waits for more members before its first rebalance.",
	},
	{
		Name: "group.max.session.timeout.ms", Type: Int, Default: "1800000", Valid: atLeast(1), InKafka: anyValue(),
		Doc: "Maximum session timeout of group members.",
	},
	{
		Name: "group.max.size", Type: Int, Default: "2147483647", Valid: atLeast(1),
		Doc: "Maximum number of members in a group.",
	},
	{
		Name: "group.min.session.timeout.ms", Type: Int, Default: "6000",
		Doc: "Minimum session timeout of group members.",
	},
	{
		Name: "leader.replication.throttled.rate", Type: Long, Default: maxLong, Valid: atLeast(0), Update: ClusterWide, Hidden: true,
		Doc: "Maximum bytes per second that this broker sends as a leader, over all replicas in leader.replication.throttled.replicas of their topics. Followers that are in sync count, but are never throttled. Without such a list there is no limit: producers have priority over followers that catch up.",
	},
	{
		Name: "listeners", Type: List, Default: "PLAINTEXT://127.0.0.1:9092",
		Doc: "Addresses to listen on, as NAME://host:port. IPv6 addresses are in brackets; an empty host means all addresses. Each listener has any name and its own port. With several listeners, --bind-addr, --kafka-port, --advertised-addr and --advertised-port are errors, because they are ambiguous. The default is for clients on this machine only, because without authentication all clients have all permissions.",
	},
	{
		Name: "log.cleaner.backoff.ms", Type: Long, Default: "15000", Valid: atLeast(0), Update: ClusterWide,
		Doc: "How long compaction waits before it checks the topics again if none needed compaction.",
	},
	{
		Name: "log.cleaner.dedupe.buffer.size", Type: Long, Default: "134217728", Valid: atLeast(1 << 20), Update: ClusterWide,
		Doc: "Memory for the keys of partitions during their compaction, shared by log.cleaner.threads and allocated only while it is needed. A key takes 18 bytes, so the default is enough for 7.5 million keys. A partition with more new keys is compacted in several passes. Each pass reads everything that was compacted before, so more memory saves reads.",
	},
	{
		Name: "log.cleaner.io.max.bytes.per.second", Type: Double, Default: "1.7976931348623157E308", Update: ClusterWide,
		Doc: "Maximum bytes per second that compaction reads and writes, over all threads, but never less than 100,000. In addition, each thread always pauses for as long as it works.",
	},
	{
		Name: "log.cleaner.threads", Type: Int, Default: "1", Valid: between(1, 1024), Update: ClusterWide,
		Doc: "Number of partitions that are compacted at the same time.",
	},
	{
		Name: "log.dir", Type: String, Default: "./data", Valid: notEmpty(), Synonyms: logDirFamily,
		Doc: "The data directory, if log.dirs is not set.",
	},
	{
		Name: "log.dirs", Type: List, Unset: true, Valid: someDirectories(), Synonyms: logDirFamily,
		Doc: "The data directories, one for each disk. New partitions are spread over them. The order does not matter.",
	},
	{
		Name: "log.retention.check.interval.ms", Type: Long, Default: "300000", Valid: atLeast(1),
		Doc: "How often segments are checked for retention.ms. retention.bytes is applied every 30 seconds, or more often if this is shorter. Both checks come earlier on a full disk, and once 1/16 of the free disk space has been written, but at least 1 GiB or 1/16 of the disk; that of retention.ms only if this is not above its default.",
	},
	{
		Name: "max.connections", Type: Int, Default: "20000", Valid: atLeast(1), Update: ClusterWide, InKafka: atLeast(0),
		Doc: "Maximum number of client connections. Kafka has no limit by default. To raise this one, also raise the limit of open files.",
	},
	{
		Name: perIPLimit, Type: Int, Default: "2147483647", Valid: atLeast(0), Update: ClusterWide,
		Doc: "Maximum number of client connections from one IP address. With 0 only the hosts of max.connections.per.ip.overrides can connect.",
	},
	{
		Name: perIPOverrides, Type: String, Default: "", Valid: hostLimitsRule(), Update: ClusterWide,
		Doc: "Addresses and host names with a limit of their own instead of max.connections.per.ip, such as 192.0.2.7:200,gateway:1000. Names are resolved at startup and when a connection limit changes.",
	},
	{
		Name: "max.incremental.fetch.session.cache.slots", Type: Int, Default: "1000", Valid: atLeast(0),
		Doc: "Maximum number of fetch sessions (KIP-227).",
	},
	{
		Name: "node.id", Type: Int, Default: "1", Valid: atLeast(0), Synonyms: nodeIDFamily,
		Doc: "The id of this node. It cannot change after the data directory was created.",
	},
	{
		Name: "num.network.threads", Type: Int, Unset: true, Valid: between(1, 1024), InKafka: atLeast(1),
		Doc: "Event loops for client connections. Default: one for every two cores; from 8 cores on, one for each core that no shard's thread needs, at most 64. They also do the work of Kafka's num.io.threads. If a file has that setting, too, the value 3 is ignored, because it comes from Kafka's example files.",
	},
	{
		Name: "num.partitions", Type: Int, Default: "1", Valid: between(1, maxPartitions), Update: ClusterWide, InKafka: atLeast(1),
		Doc: "Partitions of topics for which the request has no number.",
	},
	{
		Name: "offset.metadata.max.bytes", Type: Int, Default: "4096", Valid: atLeast(0), InKafka: anyValue(),
		Doc: "Maximum length of the metadata that clients store with a committed offset.",
	},
	{
		Name: "offsets.retention.check.interval.ms", Type: Long, Default: "600000", Valid: atLeast(1),
		Doc: "How often committed offsets are checked for their retention.",
	},
	{
		Name: "offsets.retention.minutes", Type: Int, Default: "10080", Valid: atLeast(1),
		Doc: "How long committed offsets are kept after the last member has left the group.",
	},
	{
		Name: "offsets.topic.num.partitions", Type: Int, Default: "50", Valid: between(1, maxPartitions), InKafka: atLeast(1),
		Doc: "Partitions of __consumer_offsets, when it is created.",
	},
	{
		Name: "offsets.topic.replication.factor", Type: Short, Default: "3", Valid: between(1, 32767),
		Doc: "Replication factor of __consumer_offsets, when it is created. " + fewerBrokers,
	},
	{
		Name: "offsets.topic.segment.bytes", Type: Int, Default: "104857600", Valid: atLeast(1),
		Doc: "segment.bytes of __consumer_offsets; at least 16384. " + ofInternalTopic,
	},
	{
		Name: "producer.id.expiration.ms", Type: Int, Default: "86400000", Valid: atLeast(1), Update: ClusterWide,
		Doc: "How long a partition keeps the state of an idempotent producer that does not write. If the broker has the state of more than half a million producers, it is at most ten minutes.",
	},
	{
		Name: "queued.max.request.bytes", Type: Long, Default: "-1",
		Doc: "Memory for requests in progress, over all connections. Above it the broker reads no further requests. It overrides millrace.network.memory.bytes, which applies if this is 0 or less.",
	},
	{
		Name: "replica.lag.max.messages", Type: Long, Default: "0", Valid: atLeast(0), Update: ClusterWide, Synonyms: lagFamily,
		Doc:    "The old name of millrace.replica.lag.max.messages, for values that were set while the broker ran.",
		InFile: "removed in Kafka 0.9, but old files may still have it; millrace.replica.lag.max.messages bounds how many records a follower may lack",
	},
	{
		Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long, Default: maxLong, Valid: atLeast(0), Update: ClusterWide, Hidden: true,
		Doc: "Maximum bytes per second that this broker copies between its data directories.",
	},
	{
		Name: "replica.lag.time.max.ms", Type: Long, Default: "30000", Valid: atLeast(100), Update: ClusterWide,
		Doc: "A follower that has not caught up with its leader for this time is removed from the in-sync replicas.",
	},
	{
		Name: "replica.selector.class", Type: String, Default: leaderSelector, Valid: oneOf(leaderSelector, rackSelector),
		Foreign: "selectors are Java classes and cannot be loaded: consumers read from the leaders",
		Doc:     "With " + rackSelector + ", consumers with a client.rack read from an in-sync follower in that rack.",
	},
	{
		Name: "socket.receive.buffer.bytes", Type: Int, Default: "-1",
		Doc: "SO_RCVBUF of client connections.", Inert: "the kernel sets the size of each connection's buffers",
	},
	{
		Name: "socket.request.max.bytes", Type: Int, Default: "104857600", Valid: atLeast(1),
		Doc: "Maximum size of a request, at least 1024. The connection is closed if a request is larger. Memory is allocated as the bytes arrive.",
	},
	{
		Name: "socket.send.buffer.bytes", Type: Int, Default: "-1",
		Doc: "SO_SNDBUF of client connections.", Inert: "the kernel sets the size of each connection's buffers",
	},
	{
		Name: "telemetry.max.bytes", Type: Int, Default: "1048576", Valid: atLeast(1),
		Doc: "Maximum size of the metrics that a client pushes at once. Clients push metrics only while there is a subscription, which is a config resource of type client-metrics.",
	},
}

// agreedOn is added to the documentation of settings that the controller uses.
const agreedOn = "In a cluster the cluster-wide value applies, or else that of the controller's file."

// Sentences that the settings of both internal topics share.
const (
	fewerBrokers    = "A cluster with fewer brokers waits for more if this is set, and otherwise uses one replica per broker. A standalone broker uses one."
	ofInternalTopic = "The controller's file decides, unless a command has set the topic's value."
)

// maxPartitions limits the partitions of a topic created in one request.
const maxPartitions = 100_000

var (
	nodeIDFamily = under("node.id", "broker.id")
	logDirFamily = under("log.dirs", "log.dir")
	lagFamily    = under("millrace.replica.lag.max.messages", "replica.lag.max.messages")
)
