package delivery

import (
	"sync"
	"time"

	"millrace/broker/config"
	"millrace/broker/coordinator/share"
)

// watchTime is the age at which a watchSet is replaced, so that a request tries all partitions again. That keeps their queues in use,
// and finds the changes that wake no watcher: a lost lease, and a log start offset that has passed a full window. It must be well
// below idleTime.
const watchTime = 5 * time.Second

// watchSet knows which partitions of a session may have records or an error. It outlives the request: a Fetch takes it from
// Shares.kept and puts it back, so only one uses it at a time.
//
// Invariant: each partition is untried, or in changed, or it had nothing at its last try and has been watched since before that.
type watchSet struct {
	round share.Round
	own   config.ShareGroup // settings of the group when the set was made
	made  time.Time
	wake  chan struct{}

	watches []*watch          // of the partitions that were tried, from round.First on
	topics  map[[16]byte]bool // their topics
	late    lateReads

	mu      sync.Mutex // guards changed and each watch.listed
	changed []*watch   // oldest first, so that all partitions get their turn
}

// watch is a session's wait for one partition. It implements replica.ProgressWaiter.
type watch struct {
	set    *watchSet
	index  int    // in the partitions of the round
	q      *Queue // nil if the partition has had only errors
	listed bool   // it is in watchSet.changed
}

func newWatchSet(round share.Round, own config.ShareGroup, now time.Time) *watchSet {
	return &watchSet{round: round, own: own, made: now, wake: make(chan struct{}, 1), topics: map[[16]byte]bool{}, late: lateReads{}}
}

func (s *watchSet) expired(now time.Time) bool { return now.Sub(s.made).Abs() >= watchTime }

// covers reports whether the set was made for these partitions. A session never changes the elements of its slice, so the same
// memory has the same partitions.
func (s *watchSet) covers(places []share.Place) bool {
	return len(places) > 0 && len(places) == len(s.round.Places) && &places[0] == &s.round.Places[0]
}

// untried returns the watch of the next partition that was never tried, or nil.
func (s *watchSet) untried() *watch {
	n := len(s.round.Places)
	if len(s.watches) == n {
		return nil
	}
	w := &watch{set: s, index: (s.round.First + len(s.watches)) % n}
	s.watches, s.topics[s.round.Places[w.index].Topic] = append(s.watches, w), true
	return w
}

// changes returns the length of changed.
func (s *watchSet) changes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.changed)
}

// nextChanged removes the first watch from changed, which must not be empty.
func (s *watchSet) nextChanged() *watch {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.changed[0]
	s.changed, w.listed = s.changed[1:], false
	return w
}

// stop ends all watches. s may be nil.
func (s *watchSet) stop() {
	if s == nil {
		return
	}
	for _, w := range s.watches {
		if w.q != nil {
			w.q.unwatch(w)
		}
	}
}

// follow watches the current queue of the partition.
func (w *watch) follow(q *Queue, committed bool) {
	if w.q != nil && w.q != q {
		w.q.unwatch(w)
	}
	w.q = q
	q.watch(w, committed)
}

// mark makes the next Take try the partition.
func (w *watch) mark() {
	w.set.mu.Lock()
	defer w.set.mu.Unlock()
	if !w.listed {
		w.listed, w.set.changed = true, append(w.set.changed, w)
	}
}

// Progressed implements replica.ProgressWaiter.
func (w *watch) Progressed() {
	w.mark()
	select {
	case w.set.wake <- struct{}{}:
	default:
	}
}
