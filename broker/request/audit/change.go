package audit

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// itemsMax limits the resources and partitions of one request.
const itemsMax = 200_000

// Reasons for which Begin refuses a change. Clients see them.
var (
	errBacklog = errors.New("the audit trail cannot be written, so the broker refuses changes: see its log")
	errPending = errors.New("the data directory has no room for the audit trail, or has failed, so the broker refuses changes: free some space there, or see its log")
	errClosed  = errors.New("the broker shuts down, and its audit trail is closed")
	errTooMany = fmt.Errorf("the audit trail records at most %d changes of one request: split the request", itemsMax)
)

// Change is a request for changes that is in progress, or whose lines are not flushed yet.
type Change struct {
	t       *Trail
	record  record
	hurried bool // see BeginHurried

	mu      sync.Mutex    // guards the pending file
	flushed chan struct{} // closed when the pending file is removed
}

func (t *Trail) newChange(r record) *Change {
	return &Change{t: t, record: r, flushed: make(chan struct{})}
}

// Begin stores what a client is about to change. After an error the changes must not be made. Otherwise End must follow.
func (t *Trail) Begin(who Actor, action string, items ...Item) (*Change, error) {
	if t == nil {
		return nil, nil
	}
	c, err := t.open(who, action, items)
	if err == nil && len(items) > itemsMax {
		err = errTooMany
	}
	if err == nil {
		err = c.storeOrRefuse()
	}
	if err != nil {
		t.mu.Lock()
		t.refused++
		t.mu.Unlock()
		t.count(&t.refusals, eventOf(who, action, Item{Resource: Any, Result: Failed, Error: err.Error()}))
		return nil, err
	}
	return c, nil
}

// BeginHurried is Begin for changes that a producer or consumer waits for. They are never refused, and their End does not
// wait for the trail's file. If the data directory cannot store them, they are only in memory until they are written.
func (t *Trail) BeginHurried(who Actor, action string, items ...Item) *Change {
	if t == nil {
		return nil
	}
	c, _ := t.open(who, action, items)
	c.hurried = true
	if len(items) <= itemsMax {
		c.storeOrWarn(beginBytes)
	}
	return c
}

// open returns a change with a new id, and the reason why the trail takes no changes now, if there is one.
func (t *Trail) open(who Actor, action string, items []Item) (*Change, error) {
	now := t.o.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastID = max(t.lastID+1, now.UnixNano()) // so the pending files sort by age
	c := t.newChange(record{stamp(now), who.clipped(), action, fmt.Sprintf("%016x", t.lastID), items})
	switch {
	case t.closed:
		return c, errClosed
	case t.changeBytes >= backlogBytesMax:
		return c, errBacklog
	default:
		return c, nil
	}
}

// Backlogged reports whether Begin would refuse a change, because too many wait for the trail's file.
func (t *Trail) Backlogged() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changeBytes >= backlogBytesMax
}

// storeOrRefuse is the first store of a change. It logs the cause of a failure, which the client does not get.
func (c *Change) storeOrRefuse() error {
	err := c.store(beginBytes)
	if err == nil {
		return nil
	}
	if c.complete(); c.t.unstored.Allow(c.t.o.Now()) {
		c.t.o.Logger.Error("the audit trail cannot store a change in the data directory, so the change is refused", "action", c.record.Action, "error", err)
	}
	return errPending
}

// storeOrWarn stores a change that cannot be refused. After a failure its earlier record remains, if it has one.
func (c *Change) storeOrWarn(limit int) {
	if err := c.store(limit); err != nil && c.t.atRisk.Allow(c.t.o.Now()) {
		c.t.o.Logger.Warn("the audit trail cannot store a change in the data directory: the change or its result is lost from the trail if the broker stops before its line is written",
			"action", c.record.Action, "error", err)
	}
}

// store writes the pending file, unless the lines are flushed. On a full disk it uses the reserve up to limit, and for a
// hurried change at most up to hurriedBytes.
func (c *Change) store(limit int) error {
	if c.hurried {
		limit = min(limit, hurriedBytes)
	}
	c.t.storing <- struct{}{}
	defer func() { <-c.t.storing }()
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.flushed:
		return nil
	default:
	}
	t, r := c.t, &c.record
	err := t.pending.store(r)
	switch {
	case err == nil:
		t.reserve.remove(r.Request)
	case isFull(err):
		if err = t.reserve.store(r, limit); err == nil {
			t.pending.remove(r.Request)
		}
	}
	return err
}

// complete removes the pending file, or the record in the reserve. It is called once.
func (c *Change) complete() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.t.pending.remove(c.record.Request)
	c.t.reserve.remove(c.record.Request)
	close(c.flushed)
}

// End records the results. It returns when they are on a disk, so the response should follow it.
//
// Items that were denied get no line here, because Denied or DeniedChange records them. Those that have failed are counted like
// denials, because a client needs no permission to repeat them.
func (c *Change) End(results ...Item) {
	if c == nil {
		return
	}
	t, r := c.t, &c.record
	r.Time, r.Items = stamp(t.o.Now()), nil
	for _, item := range results {
		switch item.Error = clip(item.Error); item.Result {
		case Denied:
		case Failed:
			t.count(&t.refusals, eventOf(r.Actor, r.Action, item))
		default:
			r.Items = append(r.Items, item)
		}
	}
	if len(r.Items) == 0 {
		c.complete()
		return
	}
	text := r.lines(t.o.NodeID)
	t.mu.Lock()
	closed, stuck := t.closed, t.stuck(patience)
	if !closed {
		t.enqueue(entry{text: text, change: c})
		t.waiters.Add(1)
	}
	t.mu.Unlock()
	switch {
	case closed:
		c.storeOrWarn(reserveBytes)
	case c.hurried:
		go c.await(stuck)
	default:
		c.await(stuck)
	}
}

// await waits briefly for the writer. If the lines are not flushed by then, it puts the results into the pending file.
func (c *Change) await(stuck bool) {
	defer c.t.waiters.Done()
	if !stuck {
		select {
		case <-c.flushed:
			return
		case <-time.After(patience):
		}
	}
	c.storeOrWarn(reserveBytes)
}
