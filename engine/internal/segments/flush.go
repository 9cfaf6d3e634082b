package segments

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/window"
	"millrace/internal/disabledrules"
)

// Flush makes some Lists durable for one frame of a checkpoint. Its steps are Add for each List, Sync, the caller's write of the
// frame, and Done. After an error the caller calls Undo. One goroutine uses a Flush.
type Flush struct {
	// Lane is passed by the flushes of files.
	Lane gate.Lane

	store  *Store
	files  []*Segment // to flush
	named  []*Segment // whose names are to be flushed in their folders
	doomed []*Segment // to be deleted once the frame is durable
}

// NewFlush returns a Flush without Lists.
func (s *Store) NewFlush() *Flush { return &Flush{store: s} }

// Add notes what must be flushed of a List, and fills in its part of a checkpoint entry. The entry shares memory with the List, and is
// valid while the write lock is held, which it must be.
func (f *Flush) Add(l *List, e *format.LogEntry) error {
	for _, g := range l.segments {
		if err := g.writeIndexFile(); err != nil {
			return err
		}
		if g.unsynced {
			g.unsynced = false
			f.files = append(f.files, g)
		}
		if g.dirDirty {
			g.dirDirty = false
			f.named = append(f.named, g)
		}
	}
	l.indexMaxTime()
	l.describe(e)
	needed := 0
	for _, g := range l.obsolete {
		if g.lastSeq > l.Seq {
			l.obsolete[needed] = g // replay would look for its batches there
			needed++
			continue
		}
		f.doomed = append(f.doomed, g)
	}
	l.obsolete = slices.Clip(l.obsolete[:needed])
	return nil
}

// indexMaxTime completes the time index of an active segment whose checkpoint entry has no room for maxBase; see
// format.SegmentEntry.Unstamped. The write lock must be held.
func (l *List) indexMaxTime() {
	if g := l.active(); g != nil && g.unstamped > 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		g.index.Times.Append(g.maxTime, g.maxBase) // does nothing if no record has a timestamp
	}
}

// describe is the inverse of Restore.
func (l *List) describe(e *format.LogEntry) {
	e.Dropped, e.Quarantine, e.Seq, e.Epoch = l.Dropped, l.Quarantine, l.Seq, l.Epoch
	e.Start, e.End, e.Written, e.Tail = l.start, l.end, l.written, l.tail
	e.Epochs, e.Aborted = l.Epochs, l.Aborted
	e.SetLocal(l.local, l.Run)
	for _, g := range l.segments {
		if !g.sealed && g.size == 0 {
			continue // a full disk kept its first batch out, and it may begin above the end
		}
		e.Segments = append(e.Segments, format.SegmentEntry{
			Base: g.base, Next: g.next, Generation: g.generation, Size: g.size,
			MaxTime: g.maxTime, MaxBase: g.maxBase, Created: g.created, Unstamped: g.unstamped, Sealed: g.sealed, HasFile: g.hasFile, Kept: g.kept,
		})
		if !g.sealed {
			e.Active, e.Indexed = g.index, g.indexed
		}
	}
	if disabledrules.LoseTail && len(e.Tail) > 0 {
		e.Tail = make([]byte, len(e.Tail))
	}
	if l.Producers != nil {
		e.Producers = l.Producers.AppendTo(nil)
	}
}

// Sync makes the files and their names durable.
func (f *Flush) Sync() error {
	defer f.store.o.OnWindow(window.Idle)
	if err := f.syncFiles(); err != nil {
		return err
	}
	return f.syncNames()
}

// syncFiles flushes several files at a time, because a journalling filesystem commits them together.
func (f *Flush) syncFiles() error {
	if disabledrules.NoSegmentSync {
		return nil
	}
	f.store.o.OnWindow(window.SegmentSync)
	defer f.store.o.OnWindow(window.Idle)
	var (
		next    atomic.Int64
		first   atomic.Pointer[error]
		workers sync.WaitGroup
	)
	work := func() {
		for first.Load() == nil {
			i := int(next.Add(1)) - 1
			if i >= len(f.files) {
				return
			}
			if err := f.files[i].sync(f.Lane); err != nil {
				first.CompareAndSwap(nil, &err)
			}
		}
	}
	for range min(f.store.o.SyncWorkers, len(f.files)) - 1 {
		workers.Go(work)
	}
	work()
	workers.Wait()
	if p := first.Load(); p != nil {
		return *p
	}
	return nil
}

func (g *Segment) sync(lane gate.Lane) error {
	s := g.list.store
	f, err := g.openForWrite(false)
	if err != nil {
		return err
	}
	defer f.Release()
	pass := lane.Enter(gate.Flush)
	err = f.Fdatasync()
	if pass.Leave(); err != nil {
		return disk.Final(err)
	}
	if err = s.o.CheckLinked(f); err != nil && s.o.Heals {
		return g.restore(f)
	}
	return err
}

// syncNames makes the names of new files durable in their logs' folders, and those of new folders in Options.Dir.
func (f *Flush) syncNames() error {
	s := f.store
	for i, g := range f.named {
		if i > 0 && f.named[i-1].list == g.list {
			continue
		}
		if err := g.list.inFolder(func() error { return s.o.SyncDir(g.list.dir) }); err != nil {
			return err
		}
	}
	// Another Flush may have taken the flag and still be flushing, perhaps for a folder of this one.
	s.foldersMu.Lock()
	defer s.foldersMu.Unlock()
	if s.foldersDirty.Swap(false) {
		if err := s.o.SyncDir(s.o.Dir); err != nil {
			s.foldersDirty.Store(true)
			return err
		}
	}
	return nil
}

// Undo makes everything due again that Add has taken.
func (f *Flush) Undo() {
	each := func(list []*Segment, undo func(*Segment)) {
		for _, g := range list {
			g.list.Lock()
			undo(g)
			g.list.Unlock()
		}
	}
	each(f.files, func(g *Segment) { g.unsynced = true })
	each(f.named, func(g *Segment) { g.dirDirty = true })
	each(f.doomed, func(g *Segment) { g.list.obsolete = append(g.list.obsolete, g) })
}

// Done ends the pins of the segments that the durable frame no longer names, and returns them for Delete.
func (f *Flush) Done() []*Segment {
	for _, g := range f.doomed {
		if g.pins != nil {
			g.pins.unpin(g)
		}
	}
	return f.doomed
}

// Delete deletes the files of a segment that Done has returned, and with the last ones the folder of a dropped log. It reports false
// if the eraser is busy. The call must then be repeated.
func (g *Segment) Delete() bool {
	l, s := g.list, g.list.store
	s.files.forgetKey(fileKey{g: g})
	s.indexes.forget(g)
	err := s.o.Eraser.Remove(s.o.FS, g.Path())
	if errors.Is(err, disk.ErrErasing) {
		return false
	}
	if g.salvaged.Load() {
		_ = s.o.FS.Remove(g.Path() + format.SalvageSuffix) // otherwise the next start deletes it
	}
	for _, err := range []error{err, s.o.FS.Remove(g.indexPath())} {
		if err != nil && !isMissing(err) {
			s.o.Warn("cannot delete a segment file: %v", err)
		}
	}
	l.Lock()
	dropped := l.Dropped
	l.Unlock()
	if dropped {
		_ = s.o.FS.Remove(l.dir) // succeeds with the last file
	}
	return true
}
