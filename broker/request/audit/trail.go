package audit

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"millrace/internal/logging"
)

// Options are the options of Open.
type Options struct {
	File    string // path of the trail, or Stdout
	Pending string // path of the directory PendingName; the caller has locked its parent
	NodeID  int32
	Names   Names
	Logger  *slog.Logger
	Now     func() time.Time
}

const (
	// backlogBytesMax limits the lines in the queue, separately for changes and for all others.
	backlogBytesMax = 8 << 20
	// patience is how long the response to a change waits for its lines, and the interval of attempts after an error.
	patience = time.Second
	// stallTime is how long a write may take before the trail counts as failing.
	stallTime = 5 * time.Second
)

// Trail is an open audit trail.
type Trail struct {
	o       Options
	pending pending
	reserve reserve
	file    file // belongs to the writer

	wake  chan struct{} // has room for one signal
	quit  chan struct{} // closed by Close
	ended chan struct{} // closed by the writer
	// storing limits the pending files that are flushed at a time, so that clients cannot flood the data disk with flushes.
	storing  chan struct{}
	waiters  sync.WaitGroup // calls of Change.await
	unstored logging.Limiter
	atRisk   logging.Limiter

	mu                      sync.Mutex
	queue                   []entry
	changeBytes, otherBytes int   // of the entries that are not written yet
	attempts                tally // denied changes, apart from refusals so that no other flood can crowd them out
	refusals, commits       tally
	seq                     int64 // of the newest line in the queue or the file
	lastID                  int64
	writingSince            time.Time // zero between writes
	failure                 error     // of the last write
	closed                  bool
	lines, refused          int64
}

// entry is one or more lines in the queue.
type entry struct {
	text   []byte  // without the numbers
	seq    int64   // of the first line; set by enqueue
	change *Change // nil if the lines are no changes
}

// Open opens the trail, and adds the changes that an earlier process has left pending. A full disk is no error, because it
// must not keep the broker from serving producers.
func Open(o Options) (*Trail, error) {
	t := &Trail{
		o: o, pending: pending(o.Pending), file: file{path: o.File}, reserve: reserve{path: filepath.Join(filepath.Dir(o.Pending), ReserveName)},
		wake: make(chan struct{}, 1), quit: make(chan struct{}), ended: make(chan struct{}), storing: make(chan struct{}, 4),
		refusals: tally{window: 10 * time.Second, burst: 10}, commits: tally{window: 5 * time.Minute},
		attempts: tally{window: 10 * time.Second, burst: 10, share: clientShare},
	}
	if err := t.file.follow(); err != nil && !isFull(err) {
		return nil, err
	}
	records, damage := t.pending.load()
	reserved, err := t.reserve.load()
	if err != nil {
		damage = append(damage, err)
	}
	records = append(records, reserved...)
	t.reserve.grow()
	t.seq = max(t.reserve.seq, t.file.lastSeq(o.NodeID)) // a power failure may have set the first back
	for _, err := range damage {
		o.Logger.Error("a pending change of the audit trail cannot be read: inspect the file, then remove it", "error", err)
	}
	for i := range records {
		t.enqueue(entry{text: records[i].lines(o.NodeID), change: t.newChange(records[i])})
	}
	t.enqueueLine(t.ownLine("Start"))
	go t.write()
	return t, nil
}

// ownLine returns the line about the start or the end of the trail. These lines show the times that it does not cover.
func (t *Trail) ownLine(action string) Line {
	return event{Actor: Self, action: action, resource: broker(t.o.NodeID), result: OK}.line(t.o.Now(), t.o.NodeID)
}

// enqueue numbers the lines of an entry, and adds it to the queue. t.mu must be held once the writer runs.
func (t *Trail) enqueue(e entry) {
	e.seq = t.seq + 1
	t.seq += int64(bytes.Count(e.text, []byte("\n")))
	t.queue = append(t.queue, e)
	*t.backlogOf(e) += len(e.text)
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

func (t *Trail) enqueueLine(l Line) { t.enqueue(entry{text: l.appendTo(nil)}) }

func (t *Trail) backlogOf(e entry) *int {
	if e.change != nil {
		return &t.changeBytes
	}
	return &t.otherBytes
}

// authenticate is the action of the lines about authentications.
const authenticate = "Authenticate"

// Certificate is the mechanism of an authentication by TLS.
const Certificate = "SSL"

// Authenticated records a successful authentication. token is the id of the client's delegation token, if it has used one.
// The event is counted instead if the queue is full.
func (t *Trail) Authenticated(who Actor, mechanism, token string) {
	if t == nil {
		return
	}
	detail := Fields{"mechanism": mechanism}
	if token != "" {
		detail["token"] = token
	}
	item := NewItem("Listener:"+who.Listener, detail)
	item.Result = OK
	e, now := eventOf(who, authenticate, item), t.o.Now()
	l := e.line(now, t.o.NodeID)
	text := l.appendTo(nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.otherBytes < backlogBytesMax {
		t.enqueue(entry{text: text})
	} else {
		t.refusals.add(e, now, false)
	}
}

// AuthenticationFailed records a failed authentication. The principal is the one that the client has claimed, if any.
func (t *Trail) AuthenticationFailed(who Actor, mechanism, reason string) {
	if t == nil {
		return
	}
	item := NewItem("Listener:"+who.Listener, Fields{"mechanism": mechanism})
	item.Result, item.Error = Denied, reason
	t.count(&t.refusals, eventOf(who, authenticate, item))
}

// Denied records that an action on a resource was denied.
func (t *Trail) Denied(who Actor, action, resource, reason string) {
	if t != nil {
		t.count(&t.refusals, eventOf(who, action, Item{Resource: clip(resource), Result: Denied, Error: reason}))
	}
}

// count passes an event through a tally.
func (t *Trail) count(in *tally, e event) {
	now := t.o.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if in.add(e, now, t.otherBytes < backlogBytesMax) {
		t.enqueueLine(e.line(now, t.o.NodeID))
	}
}

// Stats are the figures of a trail.
type Stats struct {
	Lines        int64 // written since the start
	Refused      int64 // requests for changes that could not be recorded
	BacklogBytes int   // of the lines that are not written yet
	Failing      bool  // the last write has failed, or the current one hangs
}

// Stats returns the current figures.
func (t *Trail) Stats() Stats {
	if t == nil {
		return Stats{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return Stats{t.lines, t.refused, t.changeBytes + t.otherBytes, t.stuck(stallTime)}
}

// stuck reports whether the last write has failed, or the current one has taken longer than limit. t.mu must be held.
func (t *Trail) stuck(limit time.Duration) bool {
	return t.failure != nil || !t.writingSince.IsZero() && time.Since(t.writingSince) > limit
}

// Close writes the remaining lines and counts. It gives up if the disk does not take them; the changes among them then
// stay pending. It must be called once, before the data directory is unlocked.
func (t *Trail) Close() {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.closeTallies(true)
	t.enqueueLine(t.ownLine("Stop"))
	t.closed = true
	t.mu.Unlock()
	close(t.quit)
	t.waiters.Wait()
	select {
	case <-t.ended:
	case <-time.After(stallTime):
	}
	t.storeSeq(true)
	if s := t.Stats(); s.BacklogBytes > 0 {
		t.o.Logger.Error("the audit trail is incomplete: the next start adds its pending changes, but its other lines are lost", "file", t.o.File, "bytes", s.BacklogBytes)
	}
}
