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

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

const unflushedMax = 32 << 20 // bytes of the file

// unflushed is a small file that names the logs whose acknowledged records a crash may take. Their settings do not show that
// afterwards, because they may have changed since. A caching log waits for flushes until the file names it. It stays named until it
// has stopped caching or the directory is closed, and everything that it has acknowledged is flushed.
//
// A log that the file names when the directory is opened is in doubt, and stays named until Log.EndDoubt.
type unflushed struct {
	due   atomic.Bool // the file may have to change
	known atomic.Bool // the file exists and could be read

	mu   sync.Mutex // guards logs once the engine is open, and is held while the file is written
	logs []uint64   // the ids that the file names, in order
}

// InDoubt reports whether the log may lack records that it has acknowledged from memory before the directory was opened.
func (l *Log) InDoubt() bool { return l.caching.inDoubt.Load() }

// EndDoubt records that the log has all records that will ever count as acknowledged: it has copied them, or they were given up.
func (l *Log) EndDoubt() {
	if l.caching.inDoubt.Load() {
		l.caching.inDoubt.Store(false)
		l.e.unflushed.due.Store(true)
	}
}

// inheritDoubt puts the copy of a log in doubt, also for later starts. It blocks on the device.
func (l *Log) inheritDoubt() error {
	l.caching.inDoubt.Store(true)
	return l.e.writeUnflushed(false)
}

// readUnflushed reads the file at the end of recovery. If it is damaged, all logs are in doubt.
func (e *Engine) readUnflushed() error {
	u := &e.unflushed
	u.due.Store(true)
	b, err := disk.ReadFile(e.fs, e.o.path(format.UnflushedName), unflushedMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(b, &u.logs)
	} else if !errors.Is(err, syscall.EIO) {
		return fmt.Errorf("engine: %w", err)
	}
	if u.known.Store(err == nil); err != nil {
		e.o.Warn("%s is damaged: %v", format.UnflushedName, err)
	}
	slices.Sort(u.logs)
	for id, l := range e.byID {
		if _, named := slices.BinarySearch(u.logs, id); (named || err != nil) && !disabledrules.DoubtForgotten {
			l.caching.inDoubt.Store(true)
		}
	}
	return nil
}

// noteUnflushed updates the file after settings have changed. It blocks on the device.
func (e *Engine) noteUnflushed() {
	if e.refusal() == nil && e.unflushed.due.Load() {
		_ = e.writeUnflushed(false)
	}
}

// writeUnflushed makes the file name the logs that it must. closing means that no log takes records any more. A caller may
// ignore the error: the engine has failed, or it tries again when the disk has room.
func (e *Engine) writeUnflushed(closing bool) error {
	u := &e.unflushed
	u.mu.Lock()
	defer u.mu.Unlock()
	u.due.Store(false)
	ids := []uint64{}
	var caching []*Log
	for _, l := range e.logsWhere(func(l *Log) bool { return l.config().Caching || l.caching.named.Load() || l.InDoubt() }) {
		switch {
		case l.config().Caching && !closing:
			caching = append(caching, l)
		case !l.endCaching():
			u.due.Store(true)
		case !l.InDoubt():
			continue
		}
		ids = append(ids, l.id)
	}
	if !u.known.Load() || !slices.Equal(ids, u.logs) {
		b, err := json.Marshal(ids)
		if err == nil {
			err = disk.WriteFileAtomic(e.fs, e.o.path(format.UnflushedName), b)
		}
		if err != nil {
			u.due.Store(true)
			if !disk.NoSpace(err) {
				e.fail(fmt.Errorf("engine: %w", err))
				return ErrFailed
			}
			return ErrDiskFull
		}
		u.known.Store(true)
		u.logs = ids
	}
	for _, l := range caching {
		l.caching.named.Store(true)
	}
	return nil
}

// endCaching reports whether everything that the log has acknowledged is flushed. It then acknowledges nothing from memory until it is
// named again.
func (l *Log) endCaching() bool {
	l.endMu.Lock()
	defer l.endMu.Unlock()
	if l.durableEnd.Load() < l.ackEnd.Load() {
		return false
	}
	l.caching.named.Store(false)
	return true
}
