//go:build broken

package disabledrules

// The rules. A test may disable one by setting it before it starts anything.
var (
	// AckBeforeFlush: a follower acknowledges records before they are flushed.
	AckBeforeFlush = false
	// AnyAcknowledgement: acknowledgements of older epochs and streams count.
	AnyAcknowledgement = false
	// TruncateByHighWatermark: a follower truncates its log to the high watermark, and does not compare the rest
	// (KIP-101).
	TruncateByHighWatermark = false
	// EarlyJoin: a follower joins the ISR before it has all committed records.
	EarlyJoin = false
	// EarlyLead: a broker leads before it knows the ISR.
	EarlyLead = false
	// MaximalISRIsEnough: members that are only proposed count for min.insync.replicas.
	MaximalISRIsEnough = false
	// NoContiguity: a run may start after the end of the follower's log.
	NoContiguity = false
	// AnyEpoch: a follower accepts streams of older leaders.
	AnyEpoch = false
	// DropBeforeUpload: local retention drops records that are not in the store.
	DropBeforeUpload = false
	// RestartWithoutSeed: a follower that starts above the log start does not get the producers of the records below.
	RestartWithoutSeed = false
	// KeepEndedRun: a replica keeps its log start although the objects below its local start are gone.
	KeepEndedRun = false
	// NoLocalRecheck: a read does not notice that the local start has passed it, and with it its aborted transactions.
	NoLocalRecheck = false
)
