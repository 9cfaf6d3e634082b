package broker

import (
	"sync/atomic"

	"millrace/netpoll"
)

// waitingParts counts the partitions of waiting Fetch requests against a limit. With several event loops each has an
// allowance of its own on top, an eighth of the limit over all, so that ordinary requests write nothing that loops share.
type waitingParts struct {
	own            netpoll.Counter
	ownMax, allMax int64
	shared         atomic.Int64
}

// waitCharge says where the partitions of a request are counted.
type waitCharge uint8

const (
	uncharged waitCharge = iota
	chargedOwn
	chargedShared
)

func (w *waitingParts) limit(srv *netpoll.Server, most int64) {
	w.own, w.allMax = srv.NewCounter(), most
	if loops := int64(len(srv.Loops())); loops > 1 {
		w.ownMax = most / 8 / loops
	}
}

// add counts n partitions of a request on loop l. It returns uncharged if there is no room for them.
func (w *waitingParts) add(l *netpoll.Loop, n int64) waitCharge {
	if n <= w.ownMax {
		if w.own.Add(l, n) <= w.ownMax {
			return chargedOwn
		}
		w.own.Add(l, -n)
	}
	if w.shared.Add(n) <= w.allMax {
		return chargedShared
	}
	w.shared.Add(-n)
	return uncharged
}

// remove undoes the add that returned charge.
func (w *waitingParts) remove(l *netpoll.Loop, n int64, charge waitCharge) {
	switch charge {
	case chargedOwn:
		w.own.Add(l, -n)
	case chargedShared:
		w.shared.Add(-n)
	}
}

// Load returns the partitions that are counted.
func (w *waitingParts) Load() int64 { return w.own.Load() + w.shared.Load() }
