package compare

import (
	"cmp"

	"millrace/raft"
)

// epochEnds is engine.Log.EndOffsetForEpoch of the elected replica.
type epochEnds func(epoch int32) (int32, int64)

// order compares two logs by their newest leader epoch, and then by their end.
func order(a, b Log) int { return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.End, b.End)) }

// sharedEnd returns an offset from which on the two logs have no record in common. They may diverge earlier.
func (l Log) sharedEnd(own Log, ends epochEnds) int64 {
	end, epoch := min(l.End, own.End), l.Epoch
	if l.SharedEpoch >= 0 {
		end, epoch = min(end, l.SharedEnd), l.SharedEpoch
	}
	if found, at := ends(epoch); found >= 0 {
		end = min(end, at)
	}
	return end
}

// standing is what the metadata says about another replica.
type standing struct {
	// witness is defined in the package documentation.
	witness bool
	// discarded means that an unclean election or a recovery of the cluster may have given up its records.
	discarded bool
}

func standingOf(l Log, p *raft.Partition, witness bool) standing {
	return standing{witness, !witness && (p.UncleanEpoch > l.Epoch || raft.RecoveredBetween(l.Epoch, p.LeaderEpoch))}
}

// exceeds reports whether the replica of l should lead instead of the elected one, and whether it is known to have committed records
// that the elected one lacks. Otherwise its further records may be committed or not, because a stored high watermark lags.
//
// A greater epoch alone is not enough: a later leader may have committed older records without writing any of its own, and a
// replica that was not eligible then may have other records at these offsets.
func (l Log) exceeds(own Log, ends epochEnds, s standing) (more, committed bool) {
	shared := l.sharedEnd(own, ends)
	switch {
	case !l.Intact, s.discarded, l.End <= max(shared, own.Start), own.HighWatermark > shared:
		return false, false
	case l.HighWatermark > shared:
		return true, true
	case s.witness:
		return order(l, own) > 0, false
	}
	// Any replica may lead if its log continues the elected one, unless it would bring deleted records back.
	continues := shared == own.End && (l.SharedEpoch == own.Epoch || own.Epoch < 0 && own.End == 0)
	return continues && l.Start >= own.Start, false
}
