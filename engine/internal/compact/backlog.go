package compact

import (
	"maps"
	"sync"
	"time"
)

// Backlog describes the logs that are due for compaction and not cleaned yet.
type Backlog struct {
	// LackingRoom is how many of them wait for disk space.
	LackingRoom int
	// Delay is for how long the oldest has been due.
	Delay time.Duration
}

// backlog has an entry for each such log. It has a lock of its own, inner to Cleaner.mu, because a search holds that during I/O.
type backlog struct {
	mu   sync.Mutex
	logs map[*State]backlogEntry
}

type backlogEntry struct {
	since     time.Time
	lacksRoom bool
}

// Backlog returns what the Workers have left to do, as far as their searches have found it. It does not wait for them.
func (c *Cleaner) Backlog() (sum Backlog) {
	now, b := c.o.Now(), &c.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.logs {
		if sum.Delay = max(sum.Delay, now.Sub(e.since)); e.lacksRoom {
			sum.LackingRoom++
		}
	}
	return sum
}

// add notes that a log is due, unless that is known.
func (b *backlog) add(s *State, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.logs[s]; !known {
		b.logs[s] = backlogEntry{since: now}
	}
}

func (b *backlog) remove(s *State) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.logs, s)
}

// failed notes why a job has left its log due.
func (b *backlog) failed(s *State, lacksRoom bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e, known := b.logs[s]; known {
		b.logs[s] = backlogEntry{since: e.since, lacksRoom: lacksRoom}
	}
}

// keepOnly removes the logs that were dropped, or may no longer be cleaned.
func (b *backlog) keepOnly(logs []Log) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.logs) == 0 {
		return
	}
	gone := maps.Clone(b.logs)
	for _, l := range logs {
		delete(gone, l.State())
	}
	for s := range gone {
		delete(b.logs, s)
	}
}
