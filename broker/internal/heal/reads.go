package heal

import (
	"hash/maphash"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"millrace/engine"
)

// Consumers get file ranges that the broker has not checked, and the protocol lets them report nothing. So the broker verifies
// a range that is asked for again and again, or after which a client continues at another offset than its end.

const (
	// repeatsToCheck requests for one offset start a check, counted from the one that gets a slot.
	repeatsToCheck = 3
	// Each of the two signs may cause hintRate bytes of checks a second, and save up for hintBurst. A check costs at least a second.
	hintRate  = 1 << 20
	hintBurst = 4 * time.Second
	// sentMax bounds the ranges that a connection remembers.
	sentMax = 256
)

// repeats counts the reads of files by log and offset, over all connections, because a client that fails may connect again.
type repeats struct {
	slots             [1024]atomic.Uint64 // a hash, with a count in its lowest byte
	repeated, strayed allowance
}

var repeatsSeed = maphash.MakeSeed()

// count notes a read, and returns its slot if a check is due. A read takes the slot of another offset only every second time, by
// chance. Otherwise two stuck clients with one slot would erase each other's count for ever.
func (r *repeats) count(hash uint64) (due *atomic.Uint64) {
	slot, tag := &r.slots[hash%uint64(len(r.slots))], hash&^0xff
	switch held := slot.Load(); {
	case held-tag >= repeatsToCheck: // the slot is empty, or has another offset
		if held == 0 || rand.IntN(2) == 0 {
			slot.Store(tag + 1)
		}
	case held-tag+1 < repeatsToCheck:
		slot.Store(held + 1)
	default:
		return slot
	}
	return nil
}

// allowance is the time, in Unix nanoseconds, at which the checks so far are paid for.
type allowance struct{ atomic.Int64 }

// take reports whether a check of some bytes may begin.
func (a *allowance) take(now time.Time, bytes int) bool {
	paid, cost := a.Load(), time.Duration(max(1, bytes/hintRate))*time.Second
	ahead := time.Duration(paid - now.UnixNano())
	if ahead < 0 || ahead > time.Hour { // more means that the clock was set back
		ahead = 0
	}
	return ahead < hintBurst && a.CompareAndSwap(paid, now.Add(ahead+cost).UnixNano())
}

// Reads remembers what one connection was last sent from files. It is not safe for concurrent use.
type Reads struct{ sent map[*engine.Log]sent }

type sent struct {
	from, to int64
	bytes    int
}

// Sent notes a read of the offsets [from, to) that may have used files.
func (r *Reads) Sent(h *Healer, l *engine.Log, from, to int64, bytes int) {
	if r.sent == nil || len(r.sent) >= sentMax {
		r.sent = map[*engine.Log]sent{}
	}
	r.sent[l] = sent{from, to, bytes}

	hash := maphash.Comparable(repeatsSeed, struct {
		*engine.Log
		int64
	}{l, from})
	if slot := h.repeats.count(hash); slot != nil && h.repeats.repeated.take(h.o.Now(), bytes) {
		slot.Store(0)
		h.Suspect(l, from, to, nil)
	}
}

// Asks notes the offset that the client asks for. It costs one comparison for a client that reads from memory.
func (r *Reads) Asks(h *Healer, l *engine.Log, offset int64) {
	if r.sent != nil {
		r.compare(h, l, offset)
	}
}

func (r *Reads) compare(h *Healer, l *engine.Log, offset int64) {
	last, ok := r.sent[l]
	if !ok {
		return
	}
	if delete(r.sent, l); len(r.sent) == 0 {
		r.sent = nil
	}
	if offset != last.to && offset != last.from && h.repeats.strayed.take(h.o.Now(), last.bytes) {
		h.Suspect(l, last.from, last.to, nil)
	}
}
