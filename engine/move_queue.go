package engine

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/capacity"
	"millrace/engine/disk"
	"millrace/engine/format"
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

	spareMovers sync.Pool // of *mover, for other goroutines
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
	err := q.spread(q.mover, queue, func(m *mover, l *Log) error {
		l.queued.Store(false)
		if trimWaitsForLittle(l) {
			return lendSpare(&l.e.o, spareForDeletion, func() error { return m.moveLog(l) })
		}
		return m.moveLog(l)
	})
	if !q.moved(err) {
		q.requeue(queue)
		return
	}
	logs := q.logsOfOldestSlab()
	if !q.moved(q.spread(q.mover, logs, (*mover).moveLog)) {
		return
	}
	// Only with news: a driver that is short of slabs wakes the mover in turn.
	if q.mover.runs != runs {
		q.s.kick() // the driver evicts and wakes appends that wait for room
	}
	clear(queue)
	q.spare = queue[:0]
}

// trimWaitsForLittle reports whether a new log start waits for batches that the spare file has room for, beside the checkpoint that follows.
func trimWaitsForLittle(l *Log) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unmoved <= spareBytes/2 && slices.ContainsFunc(l.ops, func(op logOp) bool { return op.kind == format.RecordStartOffset })
}

// A mover waits for each write. So a device gets one more of them for each moverLatency of its latency, up to moversMax.
const (
	moverLatency = 500 * time.Microsecond
	moversMax    = 16
)

// moversFor returns how many logs each shard of a device moves at a time.
func moversFor(latency time.Duration, shards int) int {
	return max(1, min(1+int(latency/moverLatency), moversMax)/shards)
}

// movers returns how many logs the shard moves at a time.
func (q *moveQueue) movers() int {
	e := q.s.e
	if e.o.movers != 0 || e.device.gate == nil {
		return max(e.o.movers, 1)
	}
	return moversFor(e.device.gate.Model().Latency(capacity.Others), e.o.Shards)
}

// spread calls move for some logs, with the caller's mover and with spare ones on other goroutines. It begins no log after an
// error. If there are several errors, it returns one that is not a full disk.
func (q *moveQueue) spread(own *mover, logs []*Log, move func(*mover, *Log) error) error {
	var next atomic.Int64
	work := func(m *mover) error {
		for i := next.Add(1); i <= int64(len(logs)); i = next.Add(1) {
			if err := move(m, logs[i-1]); err != nil {
				next.Store(int64(len(logs)))
				return err
			}
		}
		return nil
	}
	type result struct {
		runs uint64
		err  error
	}
	results := make([]result, max(min(q.movers(), len(logs))-1, 0))
	var helpers sync.WaitGroup
	for i := range results {
		helpers.Go(func() {
			m := q.spareMovers.Get().(*mover)
			defer q.spareMovers.Put(m)
			m.runs = 0
			results[i].err = work(m)
			results[i].runs = m.runs
		})
	}
	err := work(own)
	helpers.Wait()
	for _, r := range results {
		if own.runs += r.runs; err == nil || disk.NoSpace(err) {
			err = cmp.Or(r.err, err)
		}
	}
	return err
}

// requeue puts the logs of a step back into the queue because the disk was full.
func (q *moveQueue) requeue(logs []*Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	queue := append(logs, q.queue...) // a log that was begun may have been queued again
	q.queue = queue[:0]
	seen := make(map[*Log]bool, len(queue))
	for _, l := range queue {
		if !seen[l] {
			seen[l] = true
			l.queued.Store(true)
			q.queue = append(q.queue, l)
		}
	}
}

// logsOfOldestSlab returns the logs of the oldest busy slab when more than half of the ring is busy, or when appends wait and no
// slab is free. By then every log has gathered as much as it can get.
func (q *moveQueue) logsOfOldestSlab() []*Log {
	s := q.s
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest, dirty := s.ring.OldestBusy()
	if oldest == nil || dirty <= s.ring.Len()/2 && !(s.commits.wantRoom && s.ring.NumFree() == 0) {
		return nil
	}
	return appendLogsOf(nil, oldest)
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
