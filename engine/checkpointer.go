package engine

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/disk"
	"millrace/engine/internal/checkpoint"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/wal"
	"millrace/engine/internal/window"
)

// checkpointer is the thread of a shard that makes moved batches durable, writes checkpoints, and makes and frees WAL files.
// Other threads use dirty, wake and the atomic fields.
type checkpointer struct {
	s      *Shard
	wake   chan struct{} // capacity 1
	dirty  dirtyLogs
	urgent atomic.Bool   // a call waits for the next round, or files wait for their deletion
	rounds atomic.Uint64 // number of completed rounds

	framing sync.Mutex // guards file; it is taken before all other locks
	file    *checkpoint.File

	load       walLoad
	witness    walWitness
	mover      *mover
	deletes    bool                // this round frees space, so logs whose batches find none do not stop it
	doomed     []*segments.Segment // files that the newest checkpoint no longer names
	retryAt    time.Time           // no step before: the disk was full
	coveredAt  time.Time           // when a round last covered everything; see apartRoundTime
	holds      bool                // there may be held files
	hasOrphans bool                // damaged WAL files have records of a log whose Create record is lost
}

func newCheckpointer(s *Shard) *checkpointer {
	e := s.e
	cp := &checkpointer{s: s, wake: make(chan struct{}, 1), mover: newMover(s)}
	cp.file = checkpoint.New(checkpoint.Options{
		FS: e.fs, DataDir: e.o.Dir, Meta: &e.meta, Shard: s.id, FrameBytes: e.o.frameBytes,
		Counters: cp.counters, FoldersLeft: e.foldersLeft, WALBeginsAfter: s.walBeginsAfter,
		DiskFull: e.DiskFull, SyncDir: e.syncDir, CheckLinked: e.checkLinked, Now: e.now, Warn: e.warn, Written: &s.stats.checkpointBytes,
		ReserveBytes: func() int64 { return e.o.DiskReserveBytes },
		BorrowSpare:  func(f func() error) error { return lendSpare(&e.o, spareForInodes, f) },
		OnWindow:     func(w window.ID) { e.o.onWindow(w) },
		OnLoad:       func(bytes int64) { e.report.CheckpointBytes += bytes },
	})
	return cp
}

// counters returns the numbers that the shard has given out. It takes Shard.mu.
func (cp *checkpointer) counters() checkpoint.Counters {
	s := cp.s
	s.mu.Lock()
	defer s.mu.Unlock()
	return checkpoint.Counters{NextLogID: s.e.nextLogID.Load(), DurableLSN: s.durableLSN.Load(), Generation: s.wal.Generation()}
}

// run is the checkpointer's thread.
func (cp *checkpointer) run(quit <-chan struct{}) { runSteps(quit, cp.wake, cp.step) }

// finalRound moves and checkpoints everything, or what it can until ctx ends. The WAL has the rest.
func (cp *checkpointer) finalRound(ctx context.Context) error {
	if cp.s.e.failed.Load() != nil || ctx.Err() != nil {
		return nil // the caller knows that it ended the round; the WAL has it all
	}
	_, err := cp.roundWithin(ctx, ^uint64(0))
	if disk.NoSpace(err) {
		return nil // the WAL has it all
	}
	if err != nil {
		cp.s.e.fail(err)
	}
	return err
}

var errNotReady = errors.New("engine: not durable yet")

// step does what the WAL needs: a round when a full file must be given back,
// a new file when there are too few, unlinks, erasure. It reports whether to call again at once.
func (cp *checkpointer) step() bool {
	s := cp.s
	if s.e.failed.Load() != nil || s.e.now().Before(cp.retryAt) {
		return false
	}
	cp.load.measure(s.walPoint())
	more, err := cp.stepWAL()
	if err == nil && !more {
		err = cp.witness.step(cp)
	}
	if err == nil && !more {
		err = s.eraser.purge.step()
	}
	if err == nil && !more {
		more, err = s.eraser.step()
	}
	if disk.NoSpace(err) {
		s.handleDiskFull(err)
		cp.retryAt = s.e.now().Add(500 * time.Millisecond)
		return false
	}
	if err != nil {
		s.e.fail(err)
		return false
	}
	return more
}

// walFilesAhead is how many of a WAL's files a round tries to keep free: three eighths. Appends go on while the round
// runs, and over a thousand logs it takes as long as they need to fill some files.
func walFilesAhead(files int) int { return max(wal.FilesReady, files*3/8) }

// walFilesEarly is by how many files sooner a WAL in use begins its rounds and new files. The room below which a shard is tight is half of
// a small disk's WAL file, and the other half does not last until that work has ended. A WAL of few files has none to spare.
func walFilesEarly(files int, fileBytes, slabBytes int64) int {
	if files >= 3*wal.FilesReady && fileBytes <= 4*tightSlabs*slabBytes {
		return 1
	}
	return 0
}

// loadFillsRecycledFiles reports whether appends have filled a recycled file last, and will take another one. Kept files need no room, and
// more rounds would only copy their batches. Shard.mu must be held.
func loadFillsRecycledFiles(s *Shard) bool {
	full := s.wal.Full()
	return len(full) > 0 && full[len(full)-1].Kept() == nil && (!s.kept.busy || !s.kept.permitted)
}

func (cp *checkpointer) stepWAL() (bool, error) {
	s := cp.s
	s.mu.Lock()
	free, full := len(s.wal.Free()), len(s.wal.Full())
	var limit uint64
	if full > 0 {
		limit = s.wal.Full()[0].LastLSN()
	}
	files, total := s.wal.Recycled()
	retireLSN, retire := s.kept.retireUpTo()
	held := full > 0 && s.large.first != 0 && limit >= s.large.first // an incomplete large batch needs the file
	short := s.large.needs > 0 && !s.walAdmits(s.large.needs-s.large.reserve, true)
	recycling := loadFillsRecycledFiles(s)
	extra, logsFew := s.extraFiles(total), logsCheaperThanAFile(s, files, total)
	s.mu.Unlock()
	s.walFolder.Delete(extra...)
	defer s.wakeLargeBatch()
	size := s.e.o.WALFileBytes
	unmade := int(max(0, s.e.o.WALBytes-total) / size)
	early := 0
	if recycling && !s.e.DiskFull() {
		early = walFilesEarly(files+unmade, size, int64(s.ring.SlabBytes()))
	}
	ahead := walFilesAhead(files+unmade) + early
	if s.e.DiskFull() {
		if cp.urgent.Load() {
			return cp.urgentRound() // deletions make room for everything else
		}
		if full > 0 {
			unmade = 0 // existing files become free; a new one would take the last of the room
		}
	}
	if unmade > 0 && !short && !held && logsFew > 0 && !cp.dirty.moreThan(logsFew, limit) {
		unmade, ahead = 0, wal.FilesReady+1+early
	}
	switch {
	// Make the last files before they are needed: the first round leaves no time for it.
	case unmade > 0 && (free < wal.FilesReady+early || free+unmade <= ahead || short),
		short && full == 0 && !s.e.DiskFull(): // beyond the budget: the batch is larger than all of it
		f, err := s.walFolder.Create(size)
		if err != nil {
			return false, err
		}
		s.mu.Lock()
		s.wal.AddFree(f)
		s.mu.Unlock()
		s.kick()
		return true, nil
	case unmade == 0 && (free < ahead || short) && full > 0 && !held:
		return cp.freeFiles(limit)
	case retire:
		return cp.freeFiles(retireLSN)
	case cp.urgent.Load():
		return cp.urgentRound()
	case s.walDir != s.dir && s.e.now().Sub(cp.coveredAt) >= apartRoundTime:
		cp.coveredAt = s.e.now()
		if _, err := cp.round(s.durableLSN.Load()); !errors.Is(err, errNotReady) {
			return false, err
		}
	}
	return false, nil
}

// freeFiles runs a round that frees or retires the WAL files up to limit. It reports whether it has.
func (cp *checkpointer) freeFiles(limit uint64) (bool, error) {
	_, err := cp.round(limit)
	if errors.Is(err, errNotReady) {
		return false, nil
	}
	cp.s.kick()
	return err == nil, err
}

// apartRoundTime is how often checkpoints cover everything if the WAL has a disk of its own. It bounds what is lost with that disk.
const apartRoundTime = time.Minute

// urgentRound covers only what calls wait for.
func (cp *checkpointer) urgentRound() (bool, error) {
	cp.urgent.Store(false)
	cp.deletes = true
	_, err := cp.round(0)
	cp.deletes = false
	if err != nil {
		cp.urgent.Store(true)
	} else {
		refillSpare(&cp.s.e.o, cp.s.e.DiskFull()) // before other logs or programs take what the round has freed
	}
	return false, err
}
