package config

// brokerSettings has Kafka's broker settings that are not the default of a topic setting. Those are derived from the
// topic settings (see tables.go).
var brokerSettings = []Setting{
	{
		Name: "advertised.listeners", Type: List, Unset: true,
		Doc: "The addresses that clients use to connect to this broker, as NAME://host:port, for the names in listeners. A client gets the addresses that the brokers advertise for the listener through which it has connected. The client does not see a broker that lacks this listener. An empty host means the machine's host name. Default: the value of listeners, with the host name instead of wildcard addresses.",
	},
	{
		Name: "auto.create.topics.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether a topic is created when a client first requests its metadata.",
	},
	{
		Name: "auto.leader.rebalance.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether a partition's preferred replica, the first in its list of replicas, automatically becomes the leader again some time after an outage. " + agreedOn,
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
		Doc: "How long a broker that cannot reach a majority of the quorum's voters lets its producers wait. After this time the broker refuses the producers and refers them to other nodes. " +
			"Without a value, or with a value below 2500, producers wait for 2.5 seconds. Unlike in Kafka, this setting does not delay the replacement of a dead leader.",
	},
	{
		Name: "connections.max.idle.ms", Type: Long, Default: "600000",
		Doc: "Connections without a request for this time are closed. Negative values disable this.",
	},
	{
		Name: cordonedDirs, Type: List, Default: "", Update: ClusterWide,
		Doc: "Data directories that get no new replicas; * means all. A broker whose directories are all cordoned is left out when partitions are placed. Set it for a single broker, not as a default of all brokers.",
	},
	{
		Name: "default.replication.factor", Type: Int, Default: "3", Valid: between(1, 32767), Update: ClusterWide, InKafka: anyValue(),
		Doc: "Replication factor of topics that are created without one. If this setting is not set, a cluster with fewer than three brokers uses one replica per broker.",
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
		Doc: "Maximum bytes per second that this broker replicates as a follower, over all replicas in follower.replication.throttled.replicas of their topics. The traffic of in-sync replicas counts towards the limit, but is never throttled.",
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
		Doc: "Maximum bytes per second that this broker sends as a leader, over all replicas in leader.replication.throttled.replicas of their topics. The traffic to in-sync followers counts towards the limit, but is never throttled. Topics without that setting have no fixed limit, but producers have priority over followers that are catching up.",
	},
	{
		Name: "listeners", Type: List, Default: "PLAINTEXT://127.0.0.1:9092",
		Doc: "Addresses to listen on, as NAME://host:port. IPv6 addresses are in brackets; an empty host means all addresses. You can choose the names freely, and each listener needs its own port. With several listeners, --bind-addr, --kafka-port, --advertised-addr and --advertised-port are errors, because they are ambiguous. The default is for clients on this machine only, because without authentication all clients have all permissions.",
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
		Doc: "Maximum bytes per second that compaction reads and writes, over all threads. Values below 100,000 count as 100,000. Whatever the value is, each thread pauses for as long as it has worked.",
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
		Doc: "How often the broker applies retention.ms. The broker applies retention.bytes every 30 seconds, or at this interval if it is shorter. An extra check runs when the disk is full, and when 1/16 of the free disk space has been written since the last check. That amount is at least 1 GiB, or 1/16 of a disk below 16 GiB. If this interval is above its default, the extra check ignores retention.ms.",
	},
	{
		Name: "max.connections", Type: Int, Default: "20000", Valid: atLeast(1), Update: ClusterWide, InKafka: atLeast(0),
		Doc: "Maximum number of client connections. Kafka has no limit by default. If you raise this limit, also raise the process's limit of open files.",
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
		Doc: "Number of event loops, the threads that serve client connections. They also do the work of Kafka's num.io.threads. The default is half the number of cores. With 8 or more cores it is the number of cores minus the number of shards (millrace.shards), but at least half the cores and at most 64. The broker ignores num.network.threads=3 in a file that also sets num.io.threads, because these lines come from Kafka's example files.",
	},
	{
		Name: "num.partitions", Type: Int, Default: "1", Valid: between(1, maxPartitions), Update: ClusterWide, InKafka: atLeast(1),
		Doc: "Number of partitions of topics that are created without a partition count.",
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
		Doc: "How long a partition keeps the state of an idempotent producer that does not write. This time drops to at most ten minutes while a data directory has the state of more than half a million producers, or while half of millrace.producer.memory.bytes is in use.",
	},
	{
		Name: "queued.max.request.bytes", Type: Long, Default: "-1",
		Doc: "Memory for requests in progress, over all connections. While this memory is used up, the broker reads no further requests. A value above 0 overrides millrace.network.memory.bytes.",
	},
	{
		Name: "replica.lag.max.messages", Type: Long, Default: "0", Valid: atLeast(0), Update: ClusterWide, Synonyms: lagFamily,
		Doc:    "The old name of millrace.replica.lag.max.messages, which is still accepted as a dynamic setting.",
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
const agreedOn = "All nodes of a cluster use the dynamic value for all brokers or, if there is none, the value in the controller's configuration file."

// agreedOnDefault is agreedOn for topic settings.
const agreedOnDefault = "In a cluster, a topic without its own value uses the dynamic value for all brokers, or else the value in the controller's configuration file."

// Sentences that the settings of both internal topics share.
const (
	fewerBrokers    = "If you set a value, the topic is not created until the cluster has that many brokers. If you do not, a cluster with fewer than three brokers uses one replica per broker. A standalone broker always uses one replica."
	ofInternalTopic = "The value in the controller's configuration file applies, even to an existing topic, unless you have changed that setting on the topic itself."
)

// maxPartitions limits the partitions of a topic created in one request.
const maxPartitions = 100_000

var (
	nodeIDFamily = under("node.id", "broker.id")
	logDirFamily = under("log.dirs", "log.dir")
	lagFamily    = under("millrace.replica.lag.max.messages", "replica.lag.max.messages")
)
