package engine

import (
	"runtime"
	"time"
)

// Start starts the threads of the engine: a driver for every shard that is not attached, and those for segments,
// checkpoints, housekeeping, retention, compaction, kept files and the deletion of files.
func (e *Engine) Start() {
	if e.o.manual || e.started.Swap(true) {
		return
	}
	for _, s := range e.shards {
		if !s.attached {
			e.startDriver(s)
		}
		e.background(s.writer.run)
		e.background(s.writer.runRounds)
		e.background(s.warmSlabs)
		e.background(s.kept.run)
		e.background(s.kept.runReadAhead)
	}
	e.background(e.runHousekeeping)
	e.background(e.runRetention)
	e.background(e.runCompaction)
	e.background(e.runMoveOut)
	e.background(e.runOrphanDeletion)
	e.background(e.eraser.Run)
}

// background runs f until quit is closed.
func (e *Engine) background(f func(quit <-chan struct{})) {
	e.threads.Add(1)
	go func() {
		defer e.threads.Done()
		f(e.quit)
	}()
}

// startDriver starts a thread that drives the shard.
func (e *Engine) startDriver(s *Shard) {
	e.drivers.Add(1)
	go func() {
		defer e.drivers.Done()
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		s.wake.drive(&e.stopDrivers, s.Woken)
	}()
}

// runHousekeeping does what has a deadline: flushes, Marks and the check of the disk's room.
func (e *Engine) runHousekeeping(quit <-chan struct{}) {
	tick := time.NewTicker(housekeepingTick) // wakes a thread; what it does then has its time from Options.Now
	defer tick.Stop()
	var lastSpace time.Time
	for {
		select {
		case <-quit:
			return
		case <-tick.C:
		}
		now := e.now()
		for _, s := range e.shards {
			s.housekeep(now)
		}
		e.noteUnflushed()
		if now.Sub(lastSpace) >= spaceTick || now.Before(lastSpace) {
			lastSpace = now
			e.checkSpace()
		}
	}
}
