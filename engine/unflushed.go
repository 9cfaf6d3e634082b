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
)

const unflushedMax = 32 << 20 // bytes of the file

// unflushed is a small file that names the logs whose acknowledged records a power cut may take. Their settings do not
// show it afterwards, because they may have changed since. A log with flush.messages above 1 waits for flushes until
// the file names it. It stays named until its setting is 1 again and everything that it acknowledged is flushed.
type unflushed struct {
	due   atomic.Bool // the file may have to change: it is not known, or a log that concerns it was given settings
	known atomic.Bool // the file exists and could be read

	mu   sync.Mutex // guards logs once the engine is open, and is held while the file is written
	logs []uint64   // the ids that the file names, in order
}

// unset are the settings of a log that was given none since the directory was opened. The file still names such a log,
// because the caller may not have reported yet what the power cut took.
var unset = LogConfig{}.withDefaults()

// readUnflushed reads the file at the end of recovery. If it is damaged, or missing although there are logs,
// UnflushedKnown stays false.
func (e *Engine) readUnflushed() error {
	b, err := disk.ReadFile(e.fs, e.o.path(format.UnflushedName), unflushedMax)
	if errors.Is(err, fs.ErrNotExist) {
		e.report.UnflushedKnown = len(e.byID) == 0
		return nil
	}
	if err == nil {
		err = json.Unmarshal(b, &e.unflushed.logs)
	} else if !errors.Is(err, syscall.EIO) {
		return fmt.Errorf("engine: %w", err)
	}
	if err != nil {
		e.o.Warn("%s is damaged: %v", format.UnflushedName, err)
		e.unflushed.logs = nil
		return nil
	}
	e.unflushed.known.Store(true)
	e.report.UnflushedKnown = true
	for _, id := range e.unflushed.logs {
		if l := e.byID[id]; l != nil && !l.dropped {
			l.named.Store(true)
			e.report.Unflushed = append(e.report.Unflushed, l)
		}
	}
	return nil
}

// noteUnflushed updates the file after settings have changed. It blocks on the device.
func (e *Engine) noteUnflushed() {
	u := &e.unflushed
	u.mu.Lock()
	defer u.mu.Unlock()
	if e.refusal() != nil || !u.due.Swap(false) {
		return
	}
	var ids []uint64
	var relaxed []*Log
	for _, l := range e.logsWhere(func(l *Log) bool { return l.config().FlushMessages > 1 || l.named.Load() }) {
		switch {
		case l.config().FlushMessages > 1:
			relaxed = append(relaxed, l)
		case !l.named.Load():
			continue
		case l.cfg.Load() == &unset:
		case l.settle():
			continue
		default:
			u.due.Store(true)
			l.s.askFlush()
		}
		ids = append(ids, l.id)
	}
	if !u.known.Load() || !slices.Equal(ids, u.logs) {
		b, err := json.Marshal(append([]uint64{}, ids...))
		if err == nil {
			err = disk.WriteFileAtomic(e.fs, e.o.path(format.UnflushedName), b)
		}
		if err != nil {
			u.due.Store(true)
			if !disk.NoSpace(err) {
				e.fail(fmt.Errorf("engine: %w", err))
			}
			return
		}
		u.known.Store(true)
		u.logs = ids
	}
	for _, l := range relaxed {
		l.named.Store(true)
	}
}

// acksBeforeFlush reports whether the log has durability class D1.
func (l *Log) acksBeforeFlush() bool { return l.config().FlushMessages > 1 && l.named.Load() }

// settle ends class D1 for a log whose flush.messages is 1, if everything that it acknowledged is flushed.
func (l *Log) settle() bool {
	l.endMu.Lock()
	defer l.endMu.Unlock()
	if l.durableEnd.Load() < l.ackEnd.Load() {
		return false
	}
	l.named.Store(false)
	return true
}
