//go:build broken

package disabledrules

// The rules. A test may disable one by setting it before it starts anything.
var (
	// AnyNote: a note counts for the batches of later leader epochs too.
	AnyNote = false
	// NoEpochCheck: the copy goes on after an election without comparing the logs.
	NoEpochCheck = false
	// LossByHighWatermark: a high watermark of the source below the end of the log counts as a loss.
	LossByHighWatermark = false
	// RefuseBeyondEnd: a fetch beyond the end of a mirrored partition is out of range.
	RefuseBeyondEnd = false
	// EmptyIsHole: the copy skips to the source's high watermark after an empty response.
	EmptyIsHole = false
	// AnyHole: a compacted partition goes on however far it is behind.
	AnyHole = false
	// AnyProducerID: producer ids from before the first mirror may write to its topics.
	AnyProducerID = false
	// AckBeforeCopy: a forwarded batch is acknowledged as soon as the source has it.
	AckBeforeCopy = false
	// SwitchAtHighWatermark: the switch takes the source's high watermark for its end.
	SwitchAtHighWatermark = false
	// SwitchBeforeCommit: a leader notes the switch offset before its high watermark is there.
	SwitchBeforeCommit = false
	// SwitchInTransaction: a planned switch does not wait for open transactions.
	SwitchInTransaction = false
	// ReuseLostOffsets: a forced switch continues at the end of the copy.
	ReuseLostOffsets = false
	// KeepOpenTransactions: the source's open transactions are not aborted after the switch.
	KeepOpenTransactions = false
)
