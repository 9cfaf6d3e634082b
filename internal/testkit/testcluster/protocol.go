package testcluster

// Values of Kafka's protocol. The tests have their own copies, so that they notice a wrong one in a handler.
const (
	TimestampLatest   = -1
	TimestampEarliest = -2
	TimestampMax      = -3

	ElectPreferred int8 = 0
	ElectUnclean   int8 = 1

	EndpointControllers int8 = 2

	SafeDowngrade   = 2
	UnsafeDowngrade = 3

	OffsetsByID    = 10 // first version of OffsetCommit and OffsetFetch with topic ids
	newerTxnCommit = 5  // first version of TxnOffsetCommit that adds the partition to the transaction

	RootLogger = "root"

	LevelFeature       = "metadata.level"
	ELRFeature         = "eligible.leader.replicas.version"
	TransactionFeature = "transaction.version"
	GroupFeature       = "group.version"
	ShareFeature       = "share.version"
	StreamsFeature     = "streams.version"
)
