package fetch

import "sync/atomic"

// waitingParts counts the partitions of waiting Fetch requests against a limit. With several event loops each has an
// allowance of its own on top, an eighth of the limit over all, so that ordinary requests write nothing that loops share.
type waitingParts struct {
	own            []loopCount
	ownMax, allMax int64
	shared         atomic.Int64
}

// loopCount is a counter with a cache line of its own.
type loopCount struct {
	atomic.Int64
	_ [56]byte
}

// waitCharge says where the partitions of a request are counted.
type waitCharge uint8

const (
	uncharged waitCharge = iota
	chargedOwn
	chargedShared
)

func (w *waitingParts) limit(loops int, most int64) {
	w.own, w.allMax = make([]loopCount, loops), most
	if loops > 1 {
		w.ownMax = most / 8 / int64(loops)
	}
}

// add counts n partitions of a request on an event loop. It returns uncharged if there is no room for them.
func (w *waitingParts) add(loop int, n int64) waitCharge {
	if n <= w.ownMax {
		if w.own[loop].Add(n) <= w.ownMax {
			return chargedOwn
		}
		w.own[loop].Add(-n)
	}
	if w.shared.Add(n) <= w.allMax {
		return chargedShared
	}
	w.shared.Add(-n)
	return uncharged
}

// remove undoes the add that returned charge.
func (w *waitingParts) remove(loop int, n int64, charge waitCharge) {
	switch charge {
	case chargedOwn:
		w.own[loop].Add(-n)
	case chargedShared:
		w.shared.Add(-n)
	}
}

// load returns the partitions that are counted.
func (w *waitingParts) load() int64 {
	n := w.shared.Load()
	for i := range w.own {
		n += w.own[i].Load()
	}
	return n
}
