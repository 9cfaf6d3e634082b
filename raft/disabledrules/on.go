//go:build broken

package disabledrules

// The rules. A test may disable one by setting it before it starts anything.
var (
	// ResumeOwnEpoch: a broker that registers again continues in the leader epochs in which it led.
	ResumeOwnEpoch = false
	// NoControllerEpoch: the state machine accepts commands of a controller that was replaced.
	NoControllerEpoch = false
	// NoDirectoryID: a broker with an empty directory stays in the ISRs that it had with its old directory.
	NoDirectoryID = false
	// PowerLossForgiven: a broker that lost unflushed records stays in the ISR of topics that acknowledge before the flush.
	PowerLossForgiven = false
	// StaleELR: replicas stay eligible although records were acknowledged without them.
	StaleELR = false
	// UncleanElection: any live replica may lead a partition without an eligible one, whatever the topic's settings
	// are.
	UncleanElection = false
	// OfflineKeepsRoles: a replica whose data directory is out of service stays the leader, and in the ISR.
	OfflineKeepsRoles = false
	// AnyTierCommit: the pointer of a tiered partition is replaced whatever its leader epoch and its old value are.
	AnyTierCommit = false
)
