package config

// transactionSettings has the settings of Kafka's transaction coordinator.
var transactionSettings = []Setting{
	{
		Name: TransactionVersion, Type: Short, Default: "2", Valid: between(0, MaxTransactionVersion), Update: ClusterWide,
		Doc:    "Kafka's feature transaction.version. Below 2, clients use the older transaction protocol even if they support the newer one (KIP-890).",
		InFile: "it has one value for the whole cluster: use millrace config set broker, or kafka-features.sh",
	},
	{
		Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Type: Int, Default: "10000", Valid: atLeast(1),
		Doc: "How often Kafka checks for transactions that have timed out.", Inert: "a transaction is aborted as soon as it has timed out",
	},
	{
		Name: "transaction.max.timeout.ms", Type: Int, Default: "900000", Valid: atLeast(1),
		Doc: "Maximum transaction.timeout.ms of producers.",
	},
	{
		Name: "transaction.partition.verification.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether a partition's leader verifies a transaction with the coordinator before it accepts the first batch.", Inert: "it is always verified",
	},
	{
		Name: "transaction.remove.expired.transaction.cleanup.interval.ms", Type: Int, Default: "3600000", Valid: atLeast(1),
		Doc: "How often transactional ids are checked for transactional.id.expiration.ms.",
	},
	{
		Name: "transaction.state.log.load.buffer.size", Type: Int, Default: "5242880", Valid: atLeast(1),
		Doc: "Bytes of __transaction_state that Kafka reads at a time.", Inert: "the coordinator reads 1 MiB at a time",
	},
	{
		Name: "transaction.state.log.min.isr", Type: Int, Default: "2", Valid: atLeast(1),
		Doc: "min.insync.replicas of __transaction_state. Values above the number of replicas mean all replicas. " + ofInternalTopic,
	},
	{
		Name: "transaction.state.log.num.partitions", Type: Int, Default: "50", Valid: between(1, maxPartitions), InKafka: atLeast(1),
		Doc: "Partitions of __transaction_state, when it is created.",
	},
	{
		Name: "transaction.state.log.replication.factor", Type: Short, Default: "3", Valid: between(1, 32767),
		Doc: "Replication factor of __transaction_state, when it is created. " + fewerBrokers,
	},
	{
		Name: "transaction.state.log.segment.bytes", Type: Int, Default: "104857600", Valid: atLeast(1),
		Doc: "segment.bytes of __transaction_state; at least 16384. " + ofInternalTopic,
	},
	{
		Name: "transactional.id.expiration.ms", Type: Int, Default: "604800000", Valid: atLeast(1),
		Doc: "How long the state of an unused transactional id is kept. A producer that stays idle for longer gets the error INVALID_PRODUCER_ID_MAPPING in its next transaction, and must be restarted. The restarted producer gets a new producer id.",
	},
}
