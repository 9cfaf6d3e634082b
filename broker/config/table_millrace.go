package config

// millraceSettings has Millrace's own settings.
var millraceSettings = []Setting{
	{
		Name: "millrace.admin.address", Type: String, Default: "127.0.0.1:9644", Valid: addressOrOff(),
		Doc: "Address of the admin HTTP server (/metrics, /healthz, /readyz, /cluster, /debug/pprof). \"off\" disables it. It has no authentication. With TLS or SASL on a listener, or with an authorizer, it serves only the first three and the page of charts, and the others are available through admin.sock in the data directory.",
	},
	{
		Name: "millrace.audit.file", Type: String, Unset: true,
		Doc: "File of the audit trail, which has one JSON line for each authentication, change and denial. Its directory must exist. \"stdout\" means the standard output. Without a value there is no audit trail.",
	},
	{
		Name: "millrace.cluster.address", Type: String, Default: "127.0.0.1:9192",
		Doc: "Address of the cluster port, as host:port. The nodes use it for metadata, heartbeats and replication. Only raft-cluster opens it.",
	},
	{
		Name: "millrace.cluster.advertised.address", Type: String, Unset: true,
		Doc: "The address at which other nodes reach the cluster port, as host:port. Default: millrace.cluster.address. If that is a wildcard address, its port with the advertised host for clients, or with the host name.",
	},
	{
		Name: "millrace.cluster.peers", Type: String, Unset: true,
		Doc: "The other nodes, as ID@HOST:PORT, separated by commas. --bootstrap needs all nodes of the new cluster, --join needs some members. Later they are only used to find the cluster. The list may include this node.",
	},
	{
		Name: "millrace.cluster.secret.file", Type: String, Unset: true,
		Doc: "File with the shared secret for authentication on the cluster port. It must not be readable by all users.",
	},
	{
		Name: "millrace.cluster.tls.ca.file", Type: String, Unset: true,
		Doc: "PEM file of the CA for the nodes' certificates. The CA must not sign anything else, because every certificate from it gives access as a node.",
	},
	{
		Name: "millrace.cluster.tls.certificate.file", Type: String, Unset: true,
		Doc: "PEM file of this node's certificate for the cluster port. Certificate, key and CA must be set together. They enable mutual TLS.",
	},
	{
		Name: "millrace.cluster.tls.key.file", Type: String, Unset: true,
		Doc: "PEM file of the certificate's key.",
	},
	{
		Name: "millrace.cluster.tls.optional", Type: Boolean, Default: "false",
		Doc: "Whether the cluster port also accepts nodes without TLS. This is for changing a running cluster to TLS, one node after the other. Until it is off on all nodes, anyone who can reach the port can act as a node.",
	},
	{
		Name: "millrace.commit.max.bytes", Type: Int, Default: "4194304", Valid: blocks(16<<10, 16<<20),
		Doc: "Maximum size of one commit of the write-ahead log. A larger batch needs several, which is slower. The ring (millrace.tail.ring.bytes) has room for at least four.",
	},
	{
		Name: "millrace.connection.memory.bytes", Type: Long, Default: "0", Valid: atLeast(0),
		Doc: "Memory for the requests and responses of one connection. Above it the broker reads no further requests from the connection. 0 means enough for one request of socket.request.max.bytes.",
	},
	{
		Name: ELRVersion, Type: Short, Default: "1", Valid: between(0, 1), Update: ClusterWide,
		Doc:    "Kafka's feature eligible.leader.replicas.version. With 0, only the last member of a partition's ISR can lead it again without an unclean election, so partitions stay offline longer. It has an effect from metadata level 11 on.",
		InFile: "it has one value for the whole cluster: use millrace config set broker, or kafka-features.sh",
	},
	{
		Name: "millrace.frame.timeout.ms", Type: Long, Default: "30000", Valid: atLeast(1),
		Doc: "A connection is closed if it stops in the middle of a request for this time.",
	},
	{
		Name: "millrace.io", Type: String, Default: "auto", Valid: oneOf("auto", "uring", "pwrite"),
		Doc: "How the write-ahead log is written: with io_uring (uring), with pwritev2 on a worker thread (pwrite), or with io_uring if the kernel allows it (auto).",
	},
	{
		Name: "millrace.loop.cpu", Type: String, Default: "auto", Valid: oneOf("auto", "any"),
		Doc: "Where event loops and the threads of shards run. auto: on a large machine with several NUMA nodes, each shard runs on the node of its disk, and the loops are spread over the nodes. The only loop of a standalone broker runs on the CPU that handles the disk's interrupts, if it is always the same one and no other broker uses it. any: no fixed CPUs.",
	},
	{
		Name: "millrace.log.format", Type: String, Default: "text", Valid: oneOf("text", "json"),
		Doc: "Format of the broker log.",
	},
	{
		Name: "millrace.log.level", Type: String, Default: "info", Valid: oneOf("debug", "info", "warn", "error"),
		Doc: "Lowest level of messages in the broker log.",
	},
	{
		Name: "millrace.max.inflight.requests.per.connection", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "Maximum number of requests in progress on one connection. Above it the broker reads no further requests from the connection. 0 means the network layer's default.",
	},
	{
		Name: "millrace.network.memory.bytes", Type: Long, Default: "0", Valid: atLeast(0),
		Doc: "Memory for requests and responses, over all connections. Above it the broker reads no further requests. 0 means 64 MiB for each event loop, but at most 1/32 of the machine's memory. The minimum is 7/6 of socket.request.max.bytes plus 4 MiB.",
	},
	{
		Name: "millrace.replica.lag.max.messages", Type: Long, Unset: true, Valid: atLeast(0), Update: ClusterWide, Synonyms: lagFamily,
		Doc: "A follower that is more than this number of records behind for a second is removed from the in-sync replicas. 0, or no value, means no limit.",
	},
	{
		Name: "millrace.shards", Type: Int, Default: "0", Valid: between(0, 256),
		Doc: "Number of shards. Each shard has its own write-ahead log, ring and thread. New partitions are distributed over the shards. 0 means one for every four cores, from 1 to 16, if the sizes of WAL and ring allow it.",
	},
	{
		Name: "millrace.shutdown.timeout.ms", Type: Long, Default: "30000", Valid: atLeast(0),
		Doc: "Time limit for a graceful shutdown. After it the process exits anyway. Acknowledged records are not lost.",
	},
	{
		Name: "millrace.tail.cache.bytes", Type: Long, Default: "0", Valid: atLeast(0),
		Doc: "The most memory for records that have left the ring, over all shards. It is used only while it is free. 0 means a quarter of the memory together with the ring, or none if millrace.tail.ring.bytes is set or a container's memory limit may be hidden.",
	},
	{
		Name: "millrace.tail.ring.bytes", Type: Long, Default: "0", Valid: sizeOrZero(64 << 10),
		Doc: "Memory for the newest records of all partitions, over all shards. Commits are built in it, and consumers at the end of partitions read from it. 0 means 1/96 of the machine's memory, from 64 MiB to 8 GiB. From 8 cores on it means 1 GiB per shard, up to 1/16 of the memory, if that is more.",
	},
	{
		Name: "millrace.wal.bytes", Type: Long, Default: "0", Valid: sizeOrZero(256 << 10),
		Doc: "Disk space for the write-ahead log, over all shards. It limits what a restart must read. 0 means 1 GiB, or 256 MiB per shard (1 GiB from 8 cores on) if that is more, but at most 1/16 of the disk (half of a separate disk), and at least 64 MiB.",
	},
	{
		Name: "millrace.wal.dir", Type: String, Unset: true,
		Doc: "Directory for the write-ahead log on a separate disk, so that producers do not wait for writes of segments. The broker moves the WAL there at startup. If the setting is removed, the WAL stays where it is; to move it back, set this to the data directory.",
	},
	{
		Name: "millrace.wal.file.bytes", Type: Long, Default: "0", Valid: sizeOrZero(64 << 10),
		Doc: "Size of one file of the write-ahead log. Each shard has at least three, and each holds at least four times millrace.commit.max.bytes, so 16 MiB by default. 0 means 1/16 of the shard's space, at most 64 MiB, or more if the largest commits need it.",
	},
	{
		Name: "millrace.wal.in.place.enable", Type: Boolean, Default: "true",
		Doc: "Accepted and ignored. See millrace.wal.keep.batch.bytes.",
	},
	{
		Name: "millrace.wal.keep.batch.bytes", Type: Int, Default: "8192", Valid: sizeOrOff(512),
		Doc: "Minimum size of a batch that is written to the disk only once: a busy shard keeps its full WAL files, and segments point into them. Consumers of old records then make reads of this size, so choose 65536 or more on a disk with few IOPS. -1 writes every batch twice, and copies the batches that were kept into their segments.",
	},
	{
		Name: "millrace.wal.keep.bytes.per.second", Type: Long, Default: "16777216", Valid: atLeast(1024),
		Doc: "Minimum rate of such batches, over all shards, at which WAL files are kept. Below it the WAL overwrites its files, which makes small flushes faster.",
	},
	{
		Name: "millrace.wal.keep.short.batches", Type: String, Default: "auto", Valid: oneOf("auto", "on-demand", "always"),
		Doc: "When batches below 60,000 bytes stay in kept WAL files. on-demand: only while the disk is too slow to write them twice, because consumers read them faster from segments. always: also on a fast disk, which halves its wear. auto: always if millrace.wal.keep.batch.bytes or millrace.wal.keep.bytes.per.second is set, and otherwise on-demand.",
	},
	{
		Name: "millrace.produce.queue.ms", Type: Long, Default: "9", Valid: atLeast(0), Update: ClusterWide,
		Doc: "While small producers or frequent offset commits use the broker, bulk producers wait so that their unflushed records occupy a disk for no longer than this. On a fast disk the time falls to a quarter, and on a slow one it is at least 1.75 times that of a commit. A higher value favours the rate of the bulk producers. 0 never holds them back.",
	},
	{
		Name: "millrace.disk.gate.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether reads of old records and background work wait while they would delay frequent commits on their disk. With false, they get all of the disk that they ask for, and producers wait behind them.",
	},
	{
		Name: "millrace.slow.disk.step.back", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether a node whose disk is much slower than those of the other nodes hands over its leaderships, and leaves the ISRs that can do without it, until the disk is fast again. Set it to false in a cluster of unequal disks. The slow disk is reported in either case.",
	},
	{
		Name: "millrace.producer.memory.bytes", Type: Long, Default: "0", Valid: atLeast(0), Update: ClusterWide,
		Doc: "Memory for the state of idempotent and transactional producers. Each takes 472 bytes in each partition that it writes to, or 280 with one batch. From half of it on, producers are forgotten after 10 minutes of silence. While it is used up, the topic that has gained the most producers refuses new ones with a retriable error. Known producers and other topics may use as much again. 0 means 1/6 of the machine's memory. Put a value above 1/4 into the configuration file too, because recovery does not know dynamic settings.",
	},
	{
		Name: "millrace.read.buffer.bytes", Type: Long, Default: "67108864", Valid: atLeast(0),
		Doc: "Memory into which the broker reads kept WAL files, for all consumers and followers together. The broker takes at most 1/16 of the machine's memory for it. The more of it slow consumers hold, the smaller responses become.",
	},
	{
		Name: "millrace.read.map.bytes", Type: Long, Default: "2147483648", Valid: atLeast(0),
		Doc: "Further memory for what was read from kept WAL files, so that other consumers need not read it again. The broker takes it only on the terms of its cache of recent records, and only while that cache leaves room. It gives the memory back five minutes after the last read. 0 takes none.",
	},
	{
		Name: "millrace.wal.erase.ms", Type: Long, Default: "864000000", Valid: between(10_000, 100*365*24*3600*1000),
		Doc: "Longest time for which a running broker has a record in its WAL files and checkpoints that retention or compaction has removed. After 13/16 of it, the broker overwrites old WAL files, and copies the records of kept files into their segments. Deleted topics and the records of DeleteRecords do not wait for it.",
	},
}

// ELRVersion is the cluster-wide setting that stores Kafka's feature eligible.leader.replicas.version.
const ELRVersion = "millrace.eligible.leader.replicas.version"
