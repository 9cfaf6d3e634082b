package dirs

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"millrace/engine"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// ErrOffline means that a directory is out of service. It is an engine.ErrFailed, because clients get the same answer.
var ErrOffline error = offlineError{}

type offlineError struct{}

func (offlineError) Error() string        { return "the data directory is offline" }
func (offlineError) Is(target error) bool { return target == engine.ErrFailed }

// Condition says whether a directory is in service, or why not.
type Condition string

// The conditions of a directory.
const (
	Online  Condition = "online"
	Hanging Condition = "hanging" // until the disk answers
	Failed  Condition = "failed"  // until a restart
	Missing Condition = "missing" // the table lists it, and no path has it
	Unused  Condition = "unused"  // a path that is no directory of the node
	Removed Condition = "removed" // given up by an operator
)

// Dir is one data directory.
type Dir struct {
	all *Dirs
	// The next five do not change after Grow, which writes them under Dirs.mu.
	id     format.ID // zero for a path that is not in use
	path   string    // absolute; of a missing directory, where it was last seen
	listed bool      // path is among Options.Paths, and no other Dir has it
	e      *engine.Engine
	// unlisted: at Open the table did not have the directory's replicas, so the node cannot start without it.
	unlisted bool
	oldCopy  bool // Open has found a stamp below the one in the home

	calls   atomic.Int32 // of Do that have not returned, abandoned ones included
	readers readers

	// Guarded by Dirs.mu.
	state     format.DirState
	condition Condition
	why       error         // nil while the directory is online
	down      chan struct{} // closed when it goes offline
	vigil     vigil
	replicas  int
}

// add appends a directory that is missing until it is opened.
func (d *Dirs) add(id format.ID, path string, state format.DirState) *Dir {
	dir := &Dir{all: d, id: id, path: path, state: state, condition: Missing, why: errors.New("no path of log.dirs has it"), down: make(chan struct{})}
	d.list = append(d.list, dir)
	return dir
}

// Path returns the directory's absolute path.
func (dir *Dir) Path() string { return dir.path }

// Engine returns the directory's engine; nil if it was not opened.
func (dir *Dir) Engine() *engine.Engine { return dir.e }

// IsHome reports whether this is the directory with the node's identity and metadata.
func (dir *Dir) IsHome() bool { return dir == dir.all.home }

// Full reports whether the directory refuses producers for lack of space.
func (dir *Dir) Full() bool {
	dir.all.mu.RLock()
	defer dir.all.mu.RUnlock()
	return dir.e != nil && dir.e.DiskFull()
}

// Cordoned reports whether the directory gets no new replicas.
func (dir *Dir) Cordoned() bool {
	return slices.ContainsFunc(dir.all.o.Cordoned(), func(path string) bool { return path == "*" || absolute(path) == dir.path })
}

// AllCordoned reports whether every directory that is online is cordoned.
func (d *Dirs) AllCordoned() bool {
	return !slices.ContainsFunc(d.list, func(dir *Dir) bool { return dir.online() && !dir.Cordoned() })
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

func (dir *Dir) online() bool {
	dir.all.mu.RLock()
	defer dir.all.mu.RUnlock()
	return dir.why == nil
}

func (dir *Dir) wrap(err error) error { return fmt.Errorf("data directory %s: %w", dir.path, err) }

// Status describes a directory for operators.
type Status struct {
	Path      string    `json:"path"`
	ID        string    `json:"id,omitempty"`
	Home      bool      `json:"home,omitempty"`
	Listed    bool      `json:"listed"` // the path is in log.dirs
	Condition Condition `json:"condition"`
	Reason    string    `json:"reason,omitempty"` // why it is not online
	Advice    string    `json:"advice,omitempty"` // what to do about that
	Replicas  int       `json:"replicas"`
	Full      bool      `json:"full,omitempty"`
	Cordoned  bool      `json:"cordoned,omitempty"`
	// BytesToFree is that of engine.Engine.
	BytesToFree int64 `json:"bytes_to_free,omitempty"`
}

// Status returns the directory's status. It does not block.
func (dir *Dir) Status() Status {
	s := Status{Path: dir.path, Home: dir.IsHome(), Listed: dir.listed, Condition: Online, Full: dir.Full(), Cordoned: dir.Cordoned()}
	dir.all.mu.RLock()
	defer dir.all.mu.RUnlock()
	if dir.e != nil {
		s.BytesToFree = dir.e.BytesToFree()
	}
	if dir.id != (format.ID{}) {
		s.ID = dir.id.String()
	}
	if s.Replicas = dir.replicas; dir.why != nil {
		s.Condition, s.Reason, s.Advice = dir.condition, dir.why.Error(), dir.advice()
	}
	return s
}

// advice says what an operator can do about a directory that is offline. Dirs.mu must be held.
func (dir *Dir) advice() string {
	remove := fmt.Sprintf("if the disk is lost, stop the broker and run: millrace disk remove --data-dir %s %s", dir.all.home.path, dir.id)
	switch dir.condition {
	case Hanging:
		return "it returns by itself when the disk answers; see the kernel's log"
	case Failed:
		return "repair the disk and restart the broker; " + remove
	case Missing:
		return "mount the disk, name it in log.dirs and restart the broker; " + remove
	default:
		return ""
	}
}

// Space returns the free and the total bytes of the directory's file system. It blocks.
func (dir *Dir) Space() (free, total int64, err error) {
	space, err := Call(dir, func() (space [2]int64, err error) {
		space[0], space[1], err = dir.all.engineOptions(dir.path).FS.Statfs(dir.path)
		return space, err
	})
	return space[0], space[1], err
}

// Room is the space of a directory's file system, in bytes.
type Room struct {
	// Total is what is used or free, as df counts it. Producers are refused while less than Reserve is free.
	Total, Free, Reserve int64
	// FileSystem is its disk.FileSystemID.
	FileSystem string
}

// Room returns the space that replicas can have. It blocks.
func (dir *Dir) Room() (Room, error) {
	return Call(dir, func() (Room, error) {
		o := dir.all.engineOptions(dir.path)
		free, total, err := o.FS.Statfs(dir.path)
		return Room{total - disk.Withheld(o.FS, dir.path), free, cmp.Or(o.DiskReserveBytes, engine.DiskReserve(total)), disk.FileSystemID(o.FS, dir.path)}, err
	})
}

// filling reports whether more than four fifths of the directory's file system are used. It blocks.
func (dir *Dir) filling() bool {
	r, err := dir.Room()
	return err == nil && r.Free < r.Total/5
}

// DirOf returns the directory of a log.
func (d *Dirs) DirOf(l *engine.Log) *Dir {
	return d.list[slices.IndexFunc(d.list, func(dir *Dir) bool { return dir.e == l.Engine() })]
}

// Do calls f, which may block on the directory's disk. It returns ErrOffline if the directory is offline, or goes offline
// before f has succeeded. f may still run then, and the directory stays offline until it has returned. For the home, Do
// only calls f.
func (dir *Dir) Do(f func() error) error {
	switch {
	case dir.IsHome():
		return f()
	case !dir.online():
		return ErrOffline
	}
	err := dir.wait(f)
	if err != nil && dir.e.Failed() != nil {
		return ErrOffline
	}
	return err
}

// Call is Do for a function with a result.
func Call[T any](dir *Dir, f func() (T, error)) (result T, err error) {
	var got T // not read if f was abandoned
	if err = dir.Do(func() (err error) { got, err = f(); return err }); err == nil {
		result = got
	}
	return result, err
}

// wait runs f on a goroutine, and waits until it returns or the directory goes offline.
func (dir *Dir) wait(f func() error) error {
	if dir.all.o.Simulation != nil {
		return f()
	}
	dir.calls.Add(1) // first: the directory cannot come back after this
	down := dir.outage()
	done := make(chan error, 1)
	go func() {
		err := f()
		dir.calls.Add(-1)
		done <- err
	}()
	var checks <-chan time.Time
	if !dir.all.watching.Load() { // before Start and after Close
		tick := time.NewTicker(checkInterval) // the disk needs real time
		defer tick.Stop()
		checks = tick.C
	}
	for {
		select {
		case err := <-done:
			return err
		case <-down:
			return ErrOffline
		case <-checks:
			dir.check()
		}
	}
}

// outage returns a channel that is closed when the directory is offline.
func (dir *Dir) outage() <-chan struct{} {
	dir.all.mu.RLock()
	defer dir.all.mu.RUnlock()
	return dir.down
}

// goOffline takes a directory other than the home out of service.
func (dir *Dir) goOffline(c Condition, why error) {
	d := dir.all
	d.mu.Lock()
	if dir.why != nil && (dir.condition != Hanging || c == Hanging) {
		d.mu.Unlock()
		return
	}
	if dir.why == nil {
		close(dir.down)
		d.outages = append(d.outages, dir)
	}
	if dir.condition, dir.why = c, why; c == Hanging {
		dir.e.RefuseReads(ErrOffline)
	}
	if c == Failed {
		dir.state, d.dirty, d.untidy = format.DirSuspect, true, true
	}
	d.mu.Unlock()
	dir.logOffline()
}

func (dir *Dir) logOffline() {
	s := dir.Status()
	dir.all.o.Logger.Error(fmt.Sprintf("data directory %s: its replicas are offline, and the broker serves the others; %s", s.Condition, s.Advice),
		"dir", s.Path, "replicas", s.Replicas, "reason", s.Reason)
}

// TakeOutages returns the directories that have gone offline since the last call. They may be back already.
func (d *Dirs) TakeOutages() []*Dir {
	d.mu.Lock()
	defer d.mu.Unlock()
	outages := d.outages
	d.outages = nil
	return outages
}
