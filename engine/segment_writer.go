package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/cadence"
	"millrace/engine/disk"
	"millrace/engine/segments"
)

// segmentWriter is the background work of a shard. The mover's thread moves batches out of the ring (step). The checkpointer's
// thread makes them durable, writes checkpoints and frees WAL files (stepRound). They share nothing but the write lock of each log's segments.
type segmentWriter struct {
	s *Shard

	wake  chan struct{} // capacity 1
	mu    sync.Mutex    // guards queue
	queue []*Log        // logs with a chunk to write

	mover *mover // of step
	spare []*Log

	spareMovers sync.Pool // of *mover, for other threads
	dirty       dirtyLogs

	roundWake  chan struct{} // capacity 1
	roundMover *mover        // of stepRound
	framing    sync.Mutex    // guards checkpoint and recordedAt; it is taken before all other locks
	checkpoint *checkpointFile
	recordedAt time.Time           // of the last frame of recordWALUse
	urgent     atomic.Bool         // a call waits for the next round, or files wait for their deletion
	deletes    bool                // this round frees space, so logs whose batches find none do not stop it
	rounds     atomic.Uint64       // number of completed rounds
	doomed     []*segments.Segment // files that the newest checkpoint no longer names
	retryAt    time.Time           // no step before: the disk was full
	coveredAt  time.Time           // when a round last covered everything; see apartRoundTime
	erasedUpTo atomic.Int64        // unix milliseconds; see wal_erasure.go
	holds      bool                // there may be held files
	hasOrphans bool                // damaged WAL files have records of a log whose Create record is lost
}

func newSegmentWriter(s *Shard) *segmentWriter {
	w := &segmentWriter{
		s:           s,
		wake:        make(chan struct{}, 1),
		roundWake:   make(chan struct{}, 1),
		mover:       newMover(s),
		roundMover:  newMover(s),
		spareMovers: sync.Pool{New: func() any { return newMover(s) }},
	}
	w.erasedUpTo.Store(s.e.now().UnixMilli())
	return w
}

func (w *segmentWriter) close() {
	if w.checkpoint != nil {
		w.checkpoint.close()
	}
}

// want queues a log that has batches to move. It may be called with the log's mu held.
func (w *segmentWriter) want(l *Log) {
	if l.queued.Swap(true) {
		return
	}
	w.mu.Lock()
	w.queue = append(w.queue, l)
	w.mu.Unlock()
	w.poke()
}

// poke wakes both threads because the ring or the WAL needs room.
func (w *segmentWriter) poke() {
	for _, c := range []chan struct{}{w.wake, w.roundWake} {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// run is the mover's thread.
func (w *segmentWriter) run(quit <-chan struct{}) {
	w.loop(quit, w.wake, func() bool {
		w.step()
		return false
	})
}

// runRounds is the checkpointer's thread.
func (w *segmentWriter) runRounds(quit <-chan struct{}) {
	w.loop(quit, w.roundWake, w.stepRound)
}

// loop calls step whenever wake or a tick asks for it, and again at once while step returns true.
func (w *segmentWriter) loop(quit <-chan struct{}, wake <-chan struct{}, step func() bool) {
	tick := cadence.NewTicker(backgroundTick) // wakes a thread; what it does then has its time from Options.Now
	defer tick.Stop()
	for {
		select {
		case <-quit:
			return
		case <-wake:
		case <-tick.C:
		}
		for step() {
			select {
			case <-quit:
				return
			default:
			}
		}
	}
}

// backgroundTick is how often both threads look for work that no call announces: retries, WAL files to make.
const backgroundTick = 50 * time.Millisecond

// step moves what has to leave the ring.
func (w *segmentWriter) step() {
	if w.s.e.failed.Load() != nil {
		return
	}
	w.mu.Lock()
	queue := w.queue
	w.queue, w.spare = w.spare[:0], nil
	w.mu.Unlock()
	runs := w.mover.runs
	for i, l := range queue {
		l.queued.Store(false)
		if !w.moved(w.mover.moveLog(l)) {
			w.requeue(queue[i:])
			return
		}
	}
	logs, askedFlush := w.logsOfOldestSlab()
	for _, l := range logs {
		if !w.moved(w.mover.moveLog(l)) {
			return
		}
	}
	// Only with news: a driver that is short of slabs wakes the mover in turn.
	if w.mover.runs != runs || askedFlush {
		w.s.kick() // the driver evicts and wakes appends that wait for room
	}
	clear(queue)
	w.spare = queue[:0]
}

// requeue puts logs back into the queue because the disk was full.
func (w *segmentWriter) requeue(logs []*Log) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, l := range logs {
		// The first was marked as not queued, and another call may have queued it since.
		if i > 0 || !l.queued.Swap(true) {
			w.queue = append(w.queue, l)
		}
	}
}

// logsOfOldestSlab returns the logs of the oldest busy slab when more than half of the ring is busy, or when appends wait and no
// slab is free. By then every log has gathered as much as it can get.
func (w *segmentWriter) logsOfOldestSlab() (logs []*Log, askedFlush bool) {
	s := w.s
	s.mu.Lock()
	defer s.mu.Unlock()
	var oldest *slab
	dirty := 0
	for _, b := range s.ring.used {
		if b != s.ring.filling && b.busy.Load() > 0 {
			dirty++
			if oldest == nil {
				oldest = b
			}
		}
	}
	if oldest == nil || dirty <= len(s.ring.all)/2 && !(s.commits.wantRoom && len(s.ring.free) == 0) {
		return nil, false
	}
	if s.flushSince.Load() != 0 && !s.commits.wantFlush {
		s.commits.wantFlush, askedFlush = true, true // D1 batches can be moved only once they are flushed
	}
	return slices.Clone(oldest.logs), askedFlush
}

// moved handles the result of a move and reports success. A full disk is retried; any other error ends the service of
// the directory.
func (w *segmentWriter) moved(err error) bool {
	switch {
	case err == nil:
		return true
	case disk.NoSpace(err):
		w.s.handleDiskFull(err)
		return false
	}
	w.s.e.fail(err)
	return false
}

// finalRound moves and checkpoints everything, or what it can until ctx ends. The WAL has the rest.
func (w *segmentWriter) finalRound(ctx context.Context) error {
	if w.s.e.failed.Load() != nil || ctx.Err() != nil {
		return nil // the caller knows that it ended the round; the WAL has it all
	}
	_, err := w.roundWithin(ctx, ^uint64(0))
	if disk.NoSpace(err) {
		return nil // the WAL has it all
	}
	if err != nil {
		w.s.e.fail(err)
	}
	return err
}

var errNotReady = errors.New("engine: not durable yet")

// stepRound does what the WAL needs: a round when a full file must be given back,
// a new file when there are too few, unlinks, erasure. It reports whether to call again at once.
func (w *segmentWriter) stepRound() bool {
	s := w.s
	if s.e.failed.Load() != nil || s.e.now().Before(w.retryAt) {
		return false
	}
	more, err := w.stepWAL()
	if err == nil && !more {
		err = w.recordWALUse()
	}
	if err == nil && !more {
		more, err = w.stepErasure()
	}
	if disk.NoSpace(err) {
		s.handleDiskFull(err)
		w.retryAt = s.e.now().Add(500 * time.Millisecond)
		return false
	}
	if err != nil {
		s.e.fail(err)
		return false
	}
	return more
}

// walFilesReady is how many free files a WAL should have: one for appends, and one that only other records may use.
const walFilesReady = 2

// walFilesAhead is how many of a WAL's files a round tries to keep free: three eighths. Appends go on while the round
// runs, and over a thousand logs it takes as long as they need to fill some files.
func walFilesAhead(files int) int { return max(walFilesReady, files*3/8) }

// A WAL of walBytesFew or more grows only while its oldest file holds records of more than roundLogsFew logs.
const (
	walBytesFew  = 256 << 20
	roundLogsFew = 64
)

func (w *segmentWriter) stepWAL() (bool, error) {
	s := w.s
	s.mu.Lock()
	free, full := len(s.wal.free), len(s.wal.full)
	var limit uint64
	if full > 0 {
		limit = s.wal.full[0].lastLSN
	}
	files, total := s.wal.recycled()
	retireLSN, retire := s.kept.retireUpTo()
	held := full > 0 && s.large.first != 0 && limit >= s.large.first // an incomplete large batch needs the file
	short := s.large.needs > 0 && !s.walAdmits(s.large.needs-s.large.reserve, true)
	extra := s.extraFiles(total)
	s.mu.Unlock()
	s.deleteFiles(extra)
	defer s.wakeLargeBatch()
	size := s.e.o.WALFileBytes
	unmade := int(max(0, s.e.o.WALBytes-total) / size)
	ahead := walFilesAhead(files + unmade)
	if s.e.DiskFull() {
		if w.urgent.Load() {
			return w.urgentRound() // deletions make room for everything else
		}
		if full > 0 {
			unmade = 0 // existing files become free; a new one would take the last of the room
		}
	}
	if unmade > 0 && !short && !held && total >= s.e.o.walBytesFew && !w.dirty.moreThan(roundLogsFew, limit) {
		// A round over few logs costs less than a new file, whose blocks must all be written first.
		unmade, ahead = 0, walFilesReady+1
	}
	switch {
	// Make the last files before they are needed: the first round leaves no time for it.
	case unmade > 0 && (free < walFilesReady || free+unmade <= ahead || short),
		short && full == 0 && !s.e.DiskFull(): // beyond the budget: the batch is larger than all of it
		f, err := s.createWALFile(size)
		if err != nil {
			return false, err
		}
		s.mu.Lock()
		s.wal.free = append(s.wal.free, f)
		s.mu.Unlock()
		s.kick()
		return true, nil
	case unmade == 0 && (free < ahead || short) && full > 0 && !held:
		return w.freeFiles(limit)
	case retire:
		return w.freeFiles(retireLSN)
	case w.urgent.Load():
		return w.urgentRound()
	case s.walDir != s.dir && s.e.now().Sub(w.coveredAt) >= apartRoundTime:
		w.coveredAt = s.e.now()
		if _, err := w.round(s.durableLSN.Load()); !errors.Is(err, errNotReady) {
			return false, err
		}
	}
	return false, nil
}

// freeFiles runs a round that frees or retires the WAL files up to limit. It reports whether it has.
func (w *segmentWriter) freeFiles(limit uint64) (bool, error) {
	_, err := w.round(limit)
	if errors.Is(err, errNotReady) {
		return false, nil
	}
	w.s.kick()
	return err == nil, err
}

// apartRoundTime is how often checkpoints cover everything if the WAL has a disk of its own. It bounds what is lost with that disk.
const apartRoundTime = time.Minute

// urgentRound covers only what calls wait for.
func (w *segmentWriter) urgentRound() (bool, error) {
	w.urgent.Store(false)
	w.deletes = true
	_, err := w.round(0)
	w.deletes = false
	if err != nil {
		w.urgent.Store(true)
	}
	return false, err
}
