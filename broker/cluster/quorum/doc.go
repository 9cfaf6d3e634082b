// Package quorum has the rules about which nodes should vote: for the controller, which moves the vote of a dead node, and for
// the status, which says what the quorum survives.
//
// A vote moves in three steps. Each is derived from replicated state, so any controller continues where another has stopped.
//
//	Drop     the dead voter leaves the raft group, and its replica stays in the image to mark the unfinished move
//	Promote  a live node gets a vote, if the number of voters is even now
//	Retire   the replica is removed from the image, which lets the dead node rejoin without a vote
//
// Drop comes first, because a promotion beside a dead voter would raise the quorum, and make one more node indispensable.
// That is not so with an even number of voters, where a Promote alone is chosen if only that keeps every rack below half.
//
// The package does no I/O and has no state.
package quorum
