//go:build broken

package disabledrules

// The rules. A test may switch one off before it starts.
var (
	OffsetsGoWithTheGroup bool
	MembersBeforeEpoch    bool
	TakenAtOnce           bool
	ExactEpochs           bool
	AnyShareWrite         bool
	AnyShareLeader        bool
	AnyCoordinator        bool
	CopyOverwritesCommits bool
)
