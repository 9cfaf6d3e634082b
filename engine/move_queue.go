package engine

import (
	"sync"

	"millrace/engine/disk"
)

// moveQueue is the thread of a shard's mover: it decides which logs leave the ring next. It shares nothing with the checkpointer
// but the write lock of each log's segments.
type moveQueue struct {
	s *Shard

	wake  chan struct{} // capacity 1
	mu    sync.Mutex    // guards queue
	queue []*Log        // logs with a chunk to write

	mover *mover // of step
	spare []*Log

	spareMovers sync.Pool // of *mover, for other threads
}

func newMoveQueue(s *Shard) *moveQueue {
	return &moveQueue{s: s, wake: make(chan struct{}, 1), mover: newMover(s), spareMovers: sync.Pool{New: func() any { return newMover(s) }}}
}

// run is the mover's thread.
func (q *moveQueue) run(quit <-chan struct{}) {
	runSteps(quit, q.wake, func() bool {
		q.step()
		return false
	})
}

// want queues a log that has batches to move. It may be called with the log's mu held.
func (q *moveQueue) want(l *Log) {
	if l.queued.Swap(true) {
		return
	}
	q.mu.Lock()
	q.queue = append(q.queue, l)
	q.mu.Unlock()
	q.s.pressure()
}

// step moves what has to leave the ring.
func (q *moveQueue) step() {
	if q.s.e.failed.Load() != nil {
		return
	}
	q.mu.Lock()
	queue := q.queue
	q.queue, q.spare = q.spare[:0], nil
	q.mu.Unlock()
	runs := q.mover.runs
	for i, l := range queue {
		l.queued.Store(false)
		if !q.moved(q.mover.moveLog(l)) {
			q.requeue(queue[i:])
			return
		}
	}
	logs, askedFlush := q.logsOfOldestSlab()
	for _, l := range logs {
		if !q.moved(q.mover.moveLog(l)) {
			return
		}
	}
	// Only with news: a driver that is short of slabs wakes the mover in turn.
	if q.mover.runs != runs || askedFlush {
		q.s.kick() // the driver evicts and wakes appends that wait for room
	}
	clear(queue)
	q.spare = queue[:0]
}

// requeue puts logs back into the queue because the disk was full.
func (q *moveQueue) requeue(logs []*Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, l := range logs {
		// The first was marked as not queued, and another call may have queued it since.
		if i > 0 || !l.queued.Swap(true) {
			q.queue = append(q.queue, l)
		}
	}
}

// logsOfOldestSlab returns the logs of the oldest busy slab when more than half of the ring is busy, or when appends wait and no
// slab is free. By then every log has gathered as much as it can get.
func (q *moveQueue) logsOfOldestSlab() (logs []*Log, askedFlush bool) {
	s := q.s
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest, dirty := s.ring.OldestBusy()
	if oldest == nil || dirty <= s.ring.Len()/2 && !(s.commits.wantRoom && s.ring.NumFree() == 0) {
		return nil, false
	}
	if s.flushSince.Load() != 0 && !s.commits.wantFlush {
		s.commits.wantFlush, askedFlush = true, true // D1 batches can be moved only once they are flushed
	}
	return appendLogsOf(nil, oldest), askedFlush
}

// moved handles the result of a move and reports success. A full disk is retried; any other error ends the service of
// the directory.
func (q *moveQueue) moved(err error) bool {
	switch {
	case err == nil:
		return true
	case disk.NoSpace(err):
		q.s.handleDiskFull(err)
		return false
	}
	q.s.e.fail(err)
	return false
}
