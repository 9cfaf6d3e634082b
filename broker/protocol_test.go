package broker

// Values of Kafka's protocol. The tests have their own copies, so that they notice a wrong one in a handler.
const (
	tsLatest       = -1
	tsEarliest     = -2
	tsMaxTimestamp = -3

	electPreferred int8 = 0
	electUnclean   int8 = 1

	endpointControllers int8 = 2

	safeDowngrade   = 2
	unsafeDowngrade = 3

	offsetsByID    = 10 // first version of OffsetCommit and OffsetFetch with topic ids
	newerTxnCommit = 5  // first version of TxnOffsetCommit that adds the partition to the transaction

	rootLogger = "root"

	levelFeature       = "metadata.level"
	elrFeature         = "eligible.leader.replicas.version"
	transactionFeature = "transaction.version"
	groupFeature       = "group.version"
	shareFeature       = "share.version"
	streamsFeature     = "streams.version"
)
