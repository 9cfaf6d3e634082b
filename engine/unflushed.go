package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/cadence"
	"millrace/internal/disabledrules"
)

// The file "unflushed" names the logs whose acknowledged records a crash may take. A log that it names when the directory is opened is
// in doubt, and stays named until Log.EndDoubt.
//
//	resting --(has a batch to acknowledge from memory)--> waking --(the file names it)--> named
//	   ^                                                                                    |
//	   +----(has acknowledged none for restAfter or no longer caches, and all is flushed)---+
//
// Invariant: a log acknowledges from memory only in the state named, which it enters after the file has its id and leaves before the
// file loses it. In the other states its batches wait for their flush.
type naming uint8

const (
	resting naming = iota
	waking
	named
)

const (
	unflushedMax = 32 << 20 // bytes of the file

	// restAfter is how long a log stays named after it has last acknowledged a batch from memory.
	restAfter = 4 * time.Second
	// restTick is the time between two searches for such logs.
	restTick = 500 * time.Millisecond

	// Each version of the file costs flushes, which commits may have to wait for. So however many logs wake and rest, a version uses up
	// namingPause and the time for its bytes at namingBytesPerSecond. Versions may run ahead of that by namingBurst.
	namingPause          = 250 * time.Millisecond
	namingBytesPerSecond = 512 << 10
	namingBurst          = time.Second
)

// unflushed keeps that file. Its work grows with the named logs, and not with all logs.
type unflushed struct {
	due  atomic.Bool   // the file may have to change
	wake chan struct{} // capacity 1

	wokenMu sync.Mutex
	woken   []*Log // the logs that have joined since the last step

	mu       sync.Mutex    // guards the rest once the engine is open, and is held while the file is written
	logs     []*Log        // those that are waking, named or in doubt, in order of creation
	ids      []uint64      // what the file names; nil if that is not known
	lookedAt time.Time     // of the last step
	usedUp   time.Duration // how far the versions were ahead of their pace then
}

// InDoubt reports whether the log may lack records that it has acknowledged from memory before the directory was opened.
func (l *Log) InDoubt() bool { return l.caching.inDoubt.Load() }

// EndDoubt records that the log has all records that will ever count as acknowledged: it has copied them, or they were given up.
func (l *Log) EndDoubt() {
	if l.caching.inDoubt.Load() {
		l.caching.inDoubt.Store(false)
		l.e.unflushed.review()
	}
}

// inheritDoubt puts the copy of a log in doubt, also for later starts. It blocks on the device.
func (l *Log) inheritDoubt() error {
	l.caching.inDoubt.Store(true)
	l.e.unflushed.add(l)
	return l.e.writeUnflushed()
}

// add asks for a log's place in the file. It does not block.
func (u *unflushed) add(l *Log) {
	u.wokenMu.Lock()
	u.woken = append(u.woken, l)
	u.wokenMu.Unlock()
	u.review()
}

// review asks for a step. It does not block.
func (u *unflushed) review() {
	if !u.due.Swap(true) {
		poke(u.wake)
	}
}

// readUnflushed reads the file at the end of recovery. If it is damaged, all logs are in doubt.
func (e *Engine) readUnflushed() error {
	u := &e.unflushed
	u.lookedAt = e.now()
	u.review()
	b, err := disk.ReadFile(e.fs, e.o.path(format.UnflushedName), unflushedMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(b, &u.ids)
	} else if !errors.Is(err, syscall.EIO) {
		return fmt.Errorf("engine: %w", err)
	}
	if err != nil {
		e.o.Warn("%s is damaged: %v", format.UnflushedName, err)
		u.ids = nil
	}
	slices.Sort(u.ids)
	u.logs = e.logsWhere(func(l *Log) bool {
		_, found := slices.BinarySearch(u.ids, l.id)
		return (found || err != nil) && !disabledrules.DoubtForgotten
	})
	for _, l := range u.logs {
		l.caching.inDoubt.Store(true)
	}
	return nil
}

// runUnflushed is the thread that keeps the file. It sleeps while no log is named.
func (e *Engine) runUnflushed(quit <-chan struct{}) {
	for {
		var later <-chan time.Time
		if wait := e.noteUnflushed(); wait > 0 {
			later = cadence.After(wait)
		}
		select {
		case <-quit:
			return
		case <-e.unflushed.wake:
		case <-later:
		}
	}
}

// noteUnflushed updates the file if that is due and the pace allows it. It returns when to call it again, or 0 for after the next
// review. It blocks on the device.
func (e *Engine) noteUnflushed() time.Duration {
	u := &e.unflushed
	u.mu.Lock()
	passed := e.now().Sub(u.lookedAt).Abs()
	early, due, names := u.usedUp-passed-namingBurst, u.due.Load(), len(u.logs) > 0
	u.mu.Unlock()
	switch {
	case e.refusal() != nil, !due && !names:
		return 0
	case early > 0:
		return early
	case !due && passed < restTick:
		return restTick - passed
	}
	_ = e.writeUnflushed()
	return restTick
}

// writeUnflushed makes the file name the logs that it must. A caller may ignore the error: the engine has failed, or it tries again
// when the disk has room.
func (e *Engine) writeUnflushed() error {
	u := &e.unflushed
	u.mu.Lock()
	defer u.mu.Unlock()
	now := e.now()
	u.usedUp, u.lookedAt = u.usedUp-min(u.usedUp, now.Sub(u.lookedAt).Abs()), now
	u.due.Store(false)
	u.takeWoken()

	var woken []*Log
	ids, usedSince := make([]uint64, 0, len(u.logs)), e.sinceOpened()-int64(restAfter)
	u.logs = slices.DeleteFunc(u.logs, func(l *Log) bool {
		switch l.restUnlessUsed(usedSince) {
		case waking:
			woken = append(woken, l)
		case resting:
			if !l.InDoubt() || e.logByID(l.id) != l {
				return true
			}
		default:
		}
		ids = append(ids, l.id)
		return false
	})
	if u.ids == nil || !slices.Equal(ids, u.ids) {
		if err := e.replaceUnflushed(ids); err != nil {
			return err
		}
	}
	for _, l := range woken {
		l.endMu.Lock()
		l.caching.naming = named
		l.endMu.Unlock()
	}
	return nil
}

// takeWoken moves the logs that have joined to logs. mu must be held.
func (u *unflushed) takeWoken() {
	u.wokenMu.Lock()
	woken := u.woken
	u.woken = nil
	u.wokenMu.Unlock()
	if len(woken) > 0 {
		u.logs = append(u.logs, woken...)
		slices.SortFunc(u.logs, byCreation)
		u.logs = slices.Compact(u.logs)
	}
}

// replaceUnflushed writes a version of the file. unflushed.mu must be held.
func (e *Engine) replaceUnflushed(ids []uint64) error {
	u := &e.unflushed
	b, err := json.Marshal(ids)
	if err == nil {
		u.usedUp += namingPause + time.Duration(len(b))*time.Second/namingBytesPerSecond
		err = disk.WriteFileAtomic(e.fs, e.o.path(format.UnflushedName), b)
	}
	if err == nil {
		u.ids = ids
		return nil
	}
	u.ids = nil
	u.due.Store(true)
	if disk.NoSpace(err) {
		return ErrDiskFull
	}
	e.fail(fmt.Errorf("engine: %w", err))
	return ErrFailed
}

// restUnlessUsed lets the log rest if everything that it has acknowledged is flushed, unless it has had a batch to acknowledge from
// memory after a time of Engine.sinceOpened and may have more. It returns the log's state.
func (l *Log) restUnlessUsed(since int64) naming {
	l.endMu.Lock()
	defer l.endMu.Unlock()
	used := l.caching.usedAt > since && l.config().Caching && !l.e.closing.Load()
	if !used && (l.durableEnd.Load() >= l.ackEnd.Load() || disabledrules.RestsUnflushed) {
		l.caching.naming = resting
	}
	return l.caching.naming
}
