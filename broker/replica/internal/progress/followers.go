package progress

import (
	"math"
	"slices"
)

// Follower returns the state of a follower, or nil if the broker has no replica.
func (l *Leader) Follower(id int32) *Follower {
	for i := range l.followers {
		if l.followers[i].id == id {
			return &l.followers[i]
		}
	}
	return nil
}

// HasFollowers reports whether the partition has other replicas.
func (l *Leader) HasFollowers() bool { return len(l.followers) > 0 }

// Followers returns the other replicas.
func (l *Leader) Followers() []int32 { return l.ids(func(*Follower) bool { return true }) }

// Streamed returns the followers that get a stream.
func (l *Leader) Streamed() []int32 {
	return l.ids(func(f *Follower) bool { return f.standing != offline })
}

// HasSuccessor reports whether a follower with all committed records could be elected now.
func (l *Leader) HasSuccessor() bool {
	return l.any(func(f *Follower) bool { return f.sound() && l.MayLead(f.id) })
}

// LeastStored returns the smallest end that a follower has acknowledged, or math.MaxInt64 without followers.
func (l *Leader) LeastStored() int64 {
	return l.least(func(f *Follower) (int64, bool) { return f.stored, true })
}

// LeastStoredInSync is LeastStored for the followers in the committed ISR.
func (l *Leader) LeastStoredInSync() int64 {
	return l.least(func(f *Follower) (int64, bool) { return f.stored, slices.Contains(l.isr, f.id) })
}

// LeastLogStart returns the smallest log start of the followers in the maximal ISR and the ELR, or math.MaxInt64 if there are none.
func (l *Leader) LeastLogStart() int64 {
	return l.least(func(f *Follower) (int64, bool) {
		return f.logStart, l.InMaximalISR(f.id) || slices.Contains(l.elr, f.id)
	})
}

// DeletionsNeededFrom returns the offset from which followers outside the maximal ISR still need tombstones and transaction
// markers, or math.MaxInt64. It counts those that are connected, and those that make a first copy.
func (l *Leader) DeletionsNeededFrom() int64 {
	from := int64(math.MaxInt64)
	for i := range l.followers {
		if f := &l.followers[i]; (f.Replicating() || f.firstCopy) && !l.InMaximalISR(f.id) {
			from = min(from, max(f.stored, f.agreedAt))
		}
	}
	return from
}

// ids returns the followers that match.
func (l *Leader) ids(match func(*Follower) bool) (ids []int32) {
	for i := range l.followers {
		if f := &l.followers[i]; match(f) {
			ids = append(ids, f.id)
		}
	}
	return ids
}

// any reports whether a follower matches.
func (l *Leader) any(match func(*Follower) bool) bool {
	for i := range l.followers {
		if match(&l.followers[i]) {
			return true
		}
	}
	return false
}

// least returns the smallest offset of the followers that count, or math.MaxInt64.
func (l *Leader) least(of func(*Follower) (offset int64, counts bool)) int64 {
	least := int64(math.MaxInt64)
	for i := range l.followers {
		if offset, counts := of(&l.followers[i]); counts {
			least = min(least, offset)
		}
	}
	return least
}
