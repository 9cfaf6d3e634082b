package quota

import (
	"math"
	"runtime"
	"sync/atomic"
	"time"
)

// credit lets event loops use a busy Counter without its mutex. Each loop gets an equal part of what the counter can
// take without any throttle time, and uses it up in a cache line of its own.
//
// Invariant: the counter's use plus all credit that is out stays below its limit. Whoever takes Counter.mu first settles:
// what was used is counted, and the rest is withdrawn. So no use is lost, and a request that is served from credit would
// not have been throttled. A counter that is near its limit gives no credit.
type credit struct {
	until atomic.Int64 // end of the credit; 0: none is out
	parts []creditPart // by loop

	// Counter.mu guards these.
	each float64       // what each part began with
	from time.Duration // when the credit was given; its use counts for that time
}

// creditPart is what one loop has left.
type creditPart struct {
	left atomic.Uint64 // bits of a float64; negative once it is withdrawn
	_    [56]byte
}

// A counter gives credit for creditTime after creditCalls requests within such a time. Others never have the memory for it.
const (
	creditTime  = 10 * time.Millisecond
	creditCalls = 32
)

var withdrawn = math.Float64bits(-1)

// useCredit takes n from the credit of a loop, and reports whether that had enough. It takes no lock.
func (c *Counter) useCredit(loop int, n float64, now time.Duration) bool {
	cr := c.credit.Load()
	if cr == nil || int64(now) >= cr.until.Load() {
		return false
	}
	left := &cr.parts[loop%len(cr.parts)].left
	for {
		bits := left.Load()
		have := math.Float64frombits(bits)
		if have < n {
			return false
		}
		if left.CompareAndSwap(bits, math.Float64bits(have-n)) {
			return true
		}
	}
}

// lock takes mu and settles the credit that is out.
func (c *Counter) lock() {
	c.mu.Lock()
	cr := c.credit.Load()
	if cr == nil || cr.until.Load() == 0 {
		return
	}
	cr.until.Store(0)
	used := 0.0
	for i := range cr.parts {
		used += cr.each - math.Float64frombits(cr.parts[i].left.Swap(withdrawn))
	}
	if c.kind == RequestTime {
		c.rate.add(c.window, used, cr.from)
	} else {
		c.spend(used, cr.from)
	}
}

// offerCredit gives the loops half of the counter's room if it is busy. The caller must hold mu through lock, and have
// counted a request at now.
func (c *Counter) offerCredit(now time.Duration) {
	if now-c.callsSince >= creditTime {
		c.calls, c.callsSince = 0, now
	}
	if c.calls++; c.calls < creditCalls {
		return
	}
	c.calls = 0
	// The rate is never computed over less time than most assumes, and its sum can only fall meanwhile.
	perSecond, over := c.rate.measure(c.window, now)
	room := c.most() - perSecond*over.Seconds()
	if c.kind != RequestTime {
		room = min(room, c.bucket.tokens)
	}
	if room <= 0 {
		return
	}
	cr := c.credit.Load()
	if cr == nil {
		cr = &credit{parts: make([]creditPart, runtime.GOMAXPROCS(0))}
		c.credit.Store(cr)
	}
	cr.each, cr.from = min(room/2/float64(len(cr.parts)), creditMax), now
	for i := range cr.parts {
		cr.parts[i].left.Store(math.Float64bits(cr.each))
	}
	cr.until.Store(int64(now + creditTime))
}

// creditMax keeps a part small enough that a float64 notices the least use.
const creditMax = 1 << 30
