package replica

import (
	"errors"
	"math"

	"millrace/broker/replica/internal/progress"
	"millrace/internal/disabledrules"
)

// ErrUnverified means that the only other copy of a partition must be emptied, and that the leader's log may have damage that no read has
// met yet. The stream must check every batch of that log, and then repeat the handshake with Offer.LeaderVerified.
var ErrUnverified = errors.New("the follower must copy the partition again, and keeps its log until the leader has checked its own")

// Errors with which a leader keeps a follower from emptying its log for now. Package progress has the rules.
var (
	errNotItsTurn  = errors.New("the follower must copy the partition again, and keeps its log until it is not the only other copy")
	errStillChosen = errors.New("the follower must copy the partition again, and keeps its log until the metadata bars its election")
)

// guardRefill returns an error if an offer asks to empty a log, and that must wait. The partition's mu must be held by its
// leader.
func guardRefill(p *Partition, f *progress.Follower, o Offer) error {
	switch {
	case o.LastEpoch != NoEpoch || o.End != math.MaxInt64: // the log is not stale: see Partition.offer
	case !o.LeaderVerified && !p.lead.HasSpareCopy(f) && !disabledrules.EmptyUnverified:
		return ErrUnverified
	case !p.lead.TakeTurn(f, p.set.now(), p.set.lag().Time):
		return errNotItsTurn
	case !p.lead.MayEmpty(f):
		p.set.pokeISR()
		return errStillChosen
	}
	return nil
}
