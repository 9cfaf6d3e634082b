package engine

import (
	"strconv"
	"time"

	"millrace/engine/internal/gate"
	"millrace/engine/numa"
	"millrace/internal/cadence"
)

// DriverHooks are called on the driver thread of a shard, so that their owner can pass on at once what it has gathered
// there. They must not block.
type DriverHooks interface {
	// Notified follows each series of Observer.Progress calls, before the driver does anything else.
	Notified()
	// Polled follows each Poll that a thread of the engine makes. An attached driver knows its own.
	Polled()
}

// SetHooks sets the shard's hooks. It may be called only before Engine.Start.
func (s *Shard) SetHooks(h DriverHooks) { s.hooks = h }

// Hooks returns what SetHooks was given.
func (s *Shard) Hooks() DriverHooks { return s.hooks }

// WALDir is the folder of the shard's WAL files.
func (s *Shard) WALDir() string { return s.walDir }

// SetNumber sets the number in the name of the driver's thread, for a process with several engines. It may be called only
// before Engine.Start.
func (s *Shard) SetNumber(n int) { s.number = n }

// Bind keeps the engine's driver of the shard, and the ring's pages, on a NUMA node. It may be called only before Engine.Start.
func (s *Shard) Bind(node numa.Node) {
	s.cpus, s.node = node.CPUs, node.ID
	for _, b := range s.ring.Slabs() {
		b.Memory().Prefer(node.ID)
	}
}

// Announce wakes the driver for the batches that the caller has appended with NoKick, if they are worth a group now, or if
// always is set. Any thread.
//
// Invariant: each such batch reaches submitNext. Under mu one of these holds: the driver has taken the batch; a group is
// in flight, whose completion brings a Poll; a kick is under way that submitNext has not seen; or this call kicks.
func (s *Shard) Announce(always bool) {
	if !always {
		s.mu.Lock()
		due := !s.commits.kickPending && (s.commits.open != nil || len(s.commits.closed) > 0) && s.commits.worthGroup()
		s.commits.kickPending = s.commits.kickPending || due
		s.mu.Unlock()
		if !due {
			return
		}
	}
	s.kick()
}

// Start starts the threads of the engine: a driver for every shard that is not attached, and those for segments,
// checkpoints, housekeeping, retention, compaction, kept files and the deletion of files.
func (e *Engine) Start() {
	if e.o.manual || e.started.Swap(true) {
		return
	}
	for _, s := range e.shards {
		s.waker, _ = s.driver.(Waker) // before any thread can kick
	}
	for _, s := range e.shards {
		if !s.attached {
			e.startDriver(s)
		}
		e.backgroundAs("mover", s.moves.run)
		e.backgroundAs("checkpointer", s.checkpointer.run)
		e.backgroundAs("ring", s.tendSlabs)
		e.backgroundAs("keeper", s.kept.run)
	}
	e.backgroundAs("housekeeping", e.runHousekeeping)
	e.backgroundAs("housekeeping", e.runUnflushed)
	e.backgroundAs("retention", e.runRetention)
	e.backgroundAs("compaction", e.runCompaction)
	e.backgroundAs("move-out", e.runReclaimer)
	e.backgroundAs("eraser", e.runOrphanDeletion)
	e.eraser.Lane = e.device.gate.Lane(gate.Free)
	e.backgroundAs("eraser", e.eraser.Run)
}

// background runs f until quit is closed.
func (e *Engine) background(f func(quit <-chan struct{})) {
	e.threads.Add(1)
	go func() {
		defer e.threads.Done()
		f(e.quit)
	}()
}

// backgroundAs is background for a goroutine with a role.
func (e *Engine) backgroundAs(role string, f func(quit <-chan struct{})) {
	e.background(func(quit <-chan struct{}) {
		setRole(role)
		f(quit)
	})
}

// startDriver starts a thread that drives the shard.
func (e *Engine) startDriver(s *Shard) {
	e.drivers.Add(1)
	goOnThread("driver-"+strconv.Itoa(s.number), func() {
		defer e.drivers.Done()
		numa.Bind(s.cpus)
		setRole("driver")
		s.wake.Drive(&e.stopDrivers, func() {
			if s.Woken(); s.hooks != nil {
				s.hooks.Polled()
			}
		})
	})
}

// runHousekeeping does what has a deadline: Marks, and the check of the disk's room.
func (e *Engine) runHousekeeping(quit <-chan struct{}) {
	tick := cadence.NewTicker(housekeepingTick) // wakes a thread; what it does then has its time from Options.Now
	defer tick.Stop()
	var lastSpace, lastNames time.Time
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
		if now.Sub(lastSpace) >= spaceTick || now.Before(lastSpace) {
			lastSpace = now
			e.measureRate()
			e.checkSpace()
		}
		if now.Sub(lastNames) >= namesTick || now.Before(lastNames) {
			lastNames = now
			if err := e.checkNames(); err != nil {
				e.fail(err)
			}
		}
	}
}

// sleep waits for d. It returns false if quit was closed.
func sleep(quit <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d) // how long a thread rests, not what time it is
	defer t.Stop()
	select {
	case <-quit:
		return false
	case <-t.C:
		return true
	}
}

// runSteps calls step whenever wake or a tick asks for it, and again at once while step returns true.
func runSteps(quit <-chan struct{}, wake <-chan struct{}, step func() bool) {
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

// backgroundTick is how often mover, checkpointer and keeper look for work that no call announces: retries, WAL files to make.
const backgroundTick = 50 * time.Millisecond

// poke wakes the thread that waits on a channel of capacity 1. It does not block.
func poke(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Kicks returns how often the driver was asked to poll, and how many of these kicks wrote to EventFD.
func (s *Shard) Kicks() (kicks, signals uint64) {
	if s.wake != nil {
		signals = s.wake.Signals()
	}
	return s.kicks.Load(), signals
}

// workCount is what Shard.Worked needs beside the shard's other counters. Driver only.
type workCount struct {
	reaped uint64 // completions that the driver has taken
	seen   uint64 // the sum that the last call of Worked found
}

// Worked reports whether the driver has submitted a group or a flush, taken a completion or evicted a slab since the
// last call. Driver only.
func (s *Shard) Worked() bool {
	before := s.flight.work.seen
	s.flight.work.seen = s.flight.groupID + s.flight.work.reaped + s.stats.evictions.Load()
	return s.flight.work.seen != before
}
