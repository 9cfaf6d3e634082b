//go:build !broken

package disabledrules

// The switches. If one is set, the group violates a rule as described.
const (
	// OffsetsGoWithTheGroup makes the tombstone of a classic group delete its offsets.
	OffsetsGoWithTheGroup = false
	// MembersBeforeEpoch writes the record of a new epoch after those of the members that it is for.
	MembersBeforeEpoch = false
	// TakenAtOnce assigns a partition to its next owner before the last one has confirmed the revocation.
	TakenAtOnce = false
	// ExactEpochs fences a member whose last answer was lost.
	ExactEpochs = false
	// AnyShareWrite lets a late write of a share group's state replace a newer one of the same leader.
	AnyShareWrite = false
	// AnyShareLeader lets a leader save the state of a share group after its successor has loaded it.
	AnyShareLeader = false
	// AnyCoordinator lets a late marker of a replaced coordinator end the transaction that is open by then.
	AnyCoordinator = false
	// CopyOverwritesCommits stores the offsets of a mirror's source for a group that has moved.
	CopyOverwritesCommits = false
)
