package heal

import (
	"slices"
	"testing"
)

func TestStuckClientsThatShareASlotAllStartACheck(t *testing.T) {
	for clients := 1; clients <= 3; clients++ {
		var r repeats
		var stuck []uint64
		for i := range clients {
			stuck = append(stuck, uint64((i+1)*len(r.slots)))
		}
		for range 10_000 { // with three clients, a round begins a count that reaches a check in about one of 32 cases
			stuck = slices.DeleteFunc(stuck, func(hash uint64) bool {
				slot := r.count(hash)
				if slot != nil {
					slot.Store(0)
				}
				return slot != nil
			})
		}
		if len(stuck) > 0 {
			t.Errorf("%d of %d clients that ask by turns never start a check", len(stuck), clients)
		}
	}
}
