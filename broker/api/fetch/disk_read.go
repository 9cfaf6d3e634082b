package fetch

import (
	"errors"
	"time"

	"millrace/broker/replica"
	"millrace/broker/security/quota"
	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/netpoll"
)

// diskRead reads the cold partitions that a request has in one data directory, on a reader of that directory. It shares no memory with the
// request, which may end first. It then keeps its place in the queue, and the client's next request takes its records.
type diskRead struct {
	// These do not change once it is queued.
	handler   *Handler
	client    *Client
	payer     *quota.Client
	dir       *dirs.Dir
	committed bool // isolation.level=read_committed
	share     int  // its part of the response's bytes
	parts     []coldPart
	index     map[coldKey]int

	spans []engine.Span // belongs to the reader until Run

	// These belong to the event loop.
	queued  *dirs.Read
	timer   netpoll.Timer
	begun   bool // it has all its parts, and was queued
	awaited bool // the request waits for it, whatever other records it has
	asked   bool // the request's last pass has wanted one of its parts
	ended   bool
	dropped bool // the client no longer has it
}

// coldKey is where the read of a partition begins.
type coldKey struct {
	part   *replica.Partition
	offset int64
}

// coldPart is one partition of a diskRead.
type coldPart struct {
	coldKey
	term     term
	upTo     int64
	maxBytes int
	left     int  // what the partitions in memory that come before it have left of the response
	minOne   bool // none of those had records

	// The reader sets these.
	planned    bool  // the plan has loaded its batches from kept WAL files
	plannedEnd int64 // where its read must end then
	spans      []engine.Span
	found      replica.Records
	err        error
	oversized  bool // it has one batch, which exceeds its limit
	tight      bool // others have taken room that its own limit allows
	cramped    bool // that room was the broker's, and not the client's

	lent bool // a visit of the request's last pass has it
}

// downloads reports whether the read has begun a download, for which the request then waits itself.
func (c *coldPart) downloads() bool { return errors.Is(c.err, replica.ErrDownloading) }

// term changes whenever a replica may lose records below its high watermark.
type term struct {
	epoch  int32
	steady bool
}

// run reads the parts, and blocks.
func (d *diskRead) run() {
	work := d.handler.o.Clock.Effort(d.payer)
	d.read()
	work.End()
	d.client.Conn.Defer(d)
}

func (d *diskRead) read() {
	room, crowded := d.client.Conn.Room(), d.dir.Crowded()
	plan := replica.ReadPlan{Crowded: crowded}
	defer plan.Release()
	fullAt := d.plan(&plan, room)
	held := plan.Load()
	ahead := aheadOf{d: d, active: !crowded}
	defer ahead.stop()
	used, misses := 0, 0
	for i := range d.parts {
		c := &d.parts[i]
		left := c.left - used
		if i >= fullAt || misses >= missesMax || used >= d.share {
			left = 0
		}
		q := engine.ReadRequest{MaxBytes: min(left, room, c.maxBytes), MinOne: c.minOne && used == 0, Crowded: crowded}
		ahead.before(i)
		d.readPart(c, q)
		n := c.found.Bytes
		if c.tight = q.MaxBytes < c.maxBytes && !q.MinOne; c.tight && n == 0 {
			misses++
		}
		c.cramped = c.tight && room < left || n == 0 && (c.planned || i >= fullAt)
		if n > 0 { // the first partition with records takes the wait of the plan
			c.found.Held, held = c.found.Held+held, 0
		}
		used, room = used+n, room-unbudgeted(c.spans)
		ahead.after(i, n, min(left-n, d.share-used))
	}
}

// plan adds the parts in kept WAL files to a plan. It returns the part from which on the response has no room.
func (d *diskRead) plan(plan *replica.ReadPlan, room int) (fullAt int) {
	for ; fullAt < len(d.parts) && !plan.Full(); fullAt++ {
		c := &d.parts[fullAt]
		q := engine.ReadRequest{Offset: c.offset, UpTo: c.upTo, MaxBytes: min(c.left, room, c.maxBytes)}
		c.planned = plan.Add(c.part, q, min(c.left, d.share), &c.plannedEnd)
	}
	return fullAt
}

// readPart reads one part within the limits of q.
func (d *diskRead) readPart(c *coldPart, q engine.ReadRequest) {
	if c.found.NextOffset = c.offset; q.MaxBytes <= 0 && !q.MinOne {
		return
	}
	q.Offset, q.UpTo, q.Planned = c.offset, c.upTo, c.planned
	q.MayBlock, q.Queued, q.Verified = true, true, true
	if c.planned {
		q.UpTo = min(c.upTo, c.plannedEnd)
	}
	first := len(d.spans)
	spans, found, err := c.part.Read(q, d.committed, d.spans)
	if c.err = err; err == nil {
		d.spans, c.spans, c.found, c.oversized = spans, spans[first:], found, found.Bytes > q.MaxBytes
	}
}

// unbudgeted returns the bytes of some spans that count against Conn.Room.
func unbudgeted(spans []engine.Span) (bytes int) {
	for i := range spans {
		if !spans[i].Budgeted {
			bytes += len(spans[i].Mem)
		}
	}
	return bytes
}

// release releases the spans that no response has taken.
func (d *diskRead) release() {
	for i := range d.parts {
		engine.ReleaseSpans(d.parts[i].spans)
		d.parts[i].spans = nil
	}
	d.spans = nil
}

// unclaimedKept is how long the records of a diskRead wait for a request. They hold memory that other consumers need.
const unclaimedKept = time.Second

// Run implements netpoll.Task. It passes the records to the client's request, or keeps them for the next one.
func (d *diskRead) Run() {
	d.timer.Stop()
	if d.ended, d.awaited = true, false; d.dropped {
		d.release()
		return
	}
	if d.client.resume(); !d.dropped {
		d.timer = d.client.Conn.After(unclaimedKept, unclaimed{d})
	}
}

// overdue ends the time for which a request waits for a diskRead although it has other records.
type overdue struct{ d *diskRead }

// Run implements netpoll.Task.
func (o overdue) Run() {
	if o.d.awaited {
		o.d.awaited = false
		o.d.client.resume()
	}
}

// unclaimed drops the records for which no request has come.
type unclaimed struct{ d *diskRead }

// Run implements netpoll.Task.
func (u unclaimed) Run() {
	if c := u.d.client; !u.d.dropped {
		c.drop(u.d)
		c.missedRead = true
	}
}
