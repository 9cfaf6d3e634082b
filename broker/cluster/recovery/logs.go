package recovery

import (
	"cmp"

	"millrace/raft/metadata"
)

// order compares two logs by their newest leader epoch, and then by their end.
func order(a, b *Log) int { return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.End, b.End)) }

// sharedEnd returns an offset from which on a log has no record in common with the candidate's. They may diverge earlier.
func (c *Case) sharedEnd(l, own *Log) int64 {
	end, epoch := min(l.End, own.End), l.Epoch
	if l.SharedEpoch >= 0 {
		end, epoch = min(end, l.SharedEnd), l.SharedEpoch
	}
	if found, at := c.EpochEnds(epoch); found >= 0 {
		end = min(end, at)
	}
	return end
}

// exceeds reports whether a replica should lead instead of the candidate, and whether it is known to have committed records that the
// candidate lacks. Otherwise its further records may be committed or not, because a stored high watermark lags.
//
// A greater epoch alone is not enough: a later leader may have committed older records without writing any of its own, and a
// replica that was not eligible then may have other records at these offsets.
func (c *Case) exceeds(id, candidate int32) (more, committed bool) {
	p, l, own := c.Partition, c.log(id), c.log(candidate)
	if id == candidate || l == nil || !l.Intact {
		return false, false
	}
	shared, givenUp := c.sharedEnd(l, own), p.LossEpoch() > l.Epoch || metadata.RecoveredBetween(l.Epoch, p.LeaderEpoch)
	switch {
	case givenUp && !p.Eligible(id), l.End <= max(shared, own.Start), own.HighWatermark > shared:
		return false, false
	case l.HighWatermark > shared:
		return true, true
	case p.Eligible(id):
		return order(l, own) > 0, false
	}
	// Any replica may lead if its log continues the candidate's, unless it would bring deleted records back.
	continues := shared == own.End && (l.SharedEpoch == own.Epoch || own.Epoch < 0 && own.End == 0)
	return continues && l.Start >= own.Start, false
}

// disputes reports whether an eligible replica may have committed records that a winner from outside the ISR and ELR lacks. Both exceed
// the candidate. The winner's greater epoch proves nothing, and it has told only where the candidate's last epoch ends in its log.
func (c *Case) disputes(id, winner int32) bool {
	p, l, won := c.Partition, c.log(id), c.log(winner)
	if more, _ := c.exceeds(id, p.Elected()); !more || !p.Eligible(id) || p.Eligible(winner) {
		return false
	}
	return l.Epoch < won.Epoch && (won.SharedEpoch != l.Epoch || won.SharedEnd < l.End)
}
