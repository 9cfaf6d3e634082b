package fetch

import (
	"math"
	"sync/atomic"
	"time"

	"millrace/engine"
	"millrace/engine/dirs"
)

// A diskRead reads its partitions one after the other, and each takes several round trips to the disk: for the index, the stubs and the
// records. So once a partition has been slow, further readers bring those behind it into the page cache. They discard what they read, and
// the response does not depend on them.

const (
	// slowRead is the time from which on a read is taken to have waited for the disk.
	slowRead = 2 * time.Millisecond
	// lookersMax bounds the readers that look ahead for one diskRead.
	lookersMax = 6
)

// aheadOf watches a diskRead, and begins a lookAhead after the first slow partition.
type aheadOf struct {
	d       *diskRead
	active  bool // a lookAhead may still begin
	began   time.Duration
	ahead   *lookAhead
	lookers []*dirs.Read
}

// before notes that a part is read now.
func (o *aheadOf) before(part int) {
	if o.ahead != nil {
		o.ahead.turn.Store(int64(part))
	} else if o.active {
		o.began = o.d.handler.o.Clock.Elapsed()
	}
}

// after notes that this read has returned some bytes, and that the response has room for left more.
func (o *aheadOf) after(part, bytes, left int) {
	h := o.d.handler
	if !o.active || bytes == 0 || left <= 0 || h.o.Clock.Elapsed()-o.began < slowRead {
		return
	}
	o.active, o.ahead = false, &lookAhead{parts: o.d.parts}
	o.ahead.next.Store(int64(part + 1))
	o.ahead.left.Store(int64(left))
	for range min(lookersMax, len(o.d.parts)-part-1) {
		o.lookers = append(o.lookers, h.o.Read(o.d.dir, dirs.Ahead, o.ahead.run))
	}
}

// stop lets the readers end after their present reads.
func (o *aheadOf) stop() {
	for _, r := range o.lookers {
		o.ahead.next.Store(int64(len(o.ahead.parts)))
		r.Cancel()
	}
}

// lookAhead is the parts that a diskRead has still to come to. It uses only those of their fields that no longer change.
type lookAhead struct {
	parts []coldPart
	next  atomic.Int64 // index in parts
	turn  atomic.Int64 // the diskRead has come to this part, so those up to it are left out
	left  atomic.Int64 // bytes that the response can still take
}

// run reads the parts that are left. Their errors are left to the diskRead.
func (a *lookAhead) run() {
	var spans []engine.Span
	for {
		i := a.next.Add(1) - 1
		if i >= int64(len(a.parts)) {
			return
		}
		c := &a.parts[i]
		if c.planned || i <= a.turn.Load() {
			continue
		}
		if a.left.Add(-int64(c.maxBytes))+int64(c.maxBytes) <= 0 {
			return
		}
		q := engine.ReadRequest{Offset: c.offset, UpTo: math.MaxInt64, MaxBytes: c.maxBytes, MayBlock: true, Queued: true, Prefetch: true}
		var found engine.ReadInfo
		spans, found, _ = c.part.Log().Read(q, spans[:0]) // of the log alone, so that no download begins
		engine.ReleaseSpans(spans)
		a.left.Add(int64(c.maxBytes - found.Bytes))
	}
}
