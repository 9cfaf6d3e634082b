package wal

import (
	"fmt"
	"slices"
	"strings"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// FilesReady is how many free files a WAL should have: one for appends, and one that only other records may use.
const FilesReady = 2

// List is the files of a shard's WAL. Shard.mu guards it.
type List struct {
	cur        *File   // its pos is written by the driver only
	full       []*File // oldest first; in use until a checkpoint covers them
	free       []*File
	damaged    []*File // never reused
	generation uint64  // of cur; grows with each file that is begun
	plain      bool    // the next commit begins a file if the current one is newer; see EndIfNewer
	ending     bool    // the current file should not wait until it is full

	id          Identity
	commitBytes int64 // of the largest commit
	salt        func([]byte)
}

// Identity is what the headers of a WAL's files say about their owner.
type Identity struct {
	Directory [16]byte
	Shard     uint32
}

// NewList returns a list without files, for commits of at most commitBytes. salt fills its argument with random bytes.
func NewList(id Identity, commitBytes int, salt func([]byte)) List {
	return List{id: id, commitBytes: int64(commitBytes), salt: salt}
}

// Current returns the file that takes commits. It is nil before the first Begin.
func (l *List) Current() *File { return l.cur }

// Full returns the files that a checkpoint must still cover, oldest first. The caller must not change or keep the slice.
func (l *List) Full() []*File { return l.full }

// Free returns the free files in the order of their next use. The caller must not change or keep the slice.
func (l *List) Free() []*File { return l.free }

// Files returns a new list of the current, the free and the full files.
func (l *List) Files() []*File {
	if l.cur == nil {
		return slices.Concat(l.free, l.full)
	}
	return slices.Concat([]*File{l.cur}, l.free, l.full)
}

// Generation returns the highest generation that was given out.
func (l *List) Generation() uint64 { return l.generation }

// Recycled counts the files that are not kept, and their bytes.
func (l *List) Recycled() (n int, bytes int64) {
	for _, list := range [][]*File{l.full, l.free, {l.cur}} {
		for _, w := range list {
			if w != nil && w.kept == nil {
				n++
				bytes += w.size
			}
		}
	}
	return n, bytes
}

// usable is how many of the bytes of w behind from admission may count on. The end of a file may stay empty because the next
// commit does not fit.
func (l *List) usable(w *File, from int64) int64 {
	return max(0, w.End()-from-(l.commitBytes-format.BlockSize))
}

// isSmall reports that a free file may not hold a whole commit: it was made when commits were smaller.
func (l *List) isSmall(w *File) bool { return l.usable(w, format.BlockSize) < l.commitBytes }

// Admits reports whether n bytes of commits fit into the current file and the free ones. For batches (isAppend) it does not count one
// free file, which is kept for the records that must always fit.
func (l *List) Admits(n int64, isAppend bool) bool {
	var room int64
	if l.cur != nil {
		room = l.usable(l.cur, l.cur.pos)
	}
	free := l.free
	if isAppend {
		if len(free) == 0 {
			return false
		}
		free = free[1:]
	}
	for _, w := range free {
		room += l.usable(w, format.BlockSize)
	}
	return room >= n
}

// Takes reports whether the next commit goes to the current file. Otherwise it needs a Begin.
func (l *List) Takes(size, pledged int64) bool {
	return l.cur != nil && l.cur.Fits(size) && !(l.plain && l.cur.newer.Load()) && !l.EndsEarly(pledged)
}

// SetEnding says whether the current file, which must exist, should end before it is full.
func (l *List) SetEnding(ending bool) { l.ending = ending }

// EndsEarly reports whether the next commit should begin a new file although it fits into the current one. The commits that are
// admitted, and a Mark, must not need the rest of that file.
func (l *List) EndsEarly(pledged int64) bool {
	return l.ending && l.Admits(pledged+l.usable(l.cur, l.cur.pos)+format.BlockSize, true)
}

// EndIfNewer makes the next commit begin a file if the current one has commits that version 0.1.0 refuses, and another one is free.
// It reports whether that is so.
func (l *List) EndIfNewer() bool {
	l.plain = l.cur != nil && l.cur.newer.Load() && len(l.free) > 0
	return l.plain
}

// Begin makes the kept file w the current one, or the oldest free file if w is nil. It returns false if there is none. All commits of
// the file before must be flushed. now is in unix nanoseconds.
func (l *List) Begin(w *File, firstLSN uint64, now int64) bool {
	if w == nil {
		if len(l.free) == 0 {
			return false
		}
		w = l.free[0]
		l.free = append(l.free[:0], l.free[1:]...)
	}
	last := l.cur
	if l.cur = w; last != nil {
		last.lastLSN = firstLSN - 1
		l.full = append(l.full, last)
	}
	w.earlier = w.remains()
	w.begun, l.ending = now, false
	l.generation++
	w.generation = l.generation
	w.firstLSN = firstLSN
	w.lastLSN = 0
	w.pos = format.BlockSize
	w.fresh = true
	w.newer.Store(false)
	l.salt(w.salt[:])
	if disabledrules.IgnoreSalt {
		clear(w.salt[:])
	}
	h := format.WALFileHeader{
		Features:    format.KnownFeatures,
		DirectoryID: l.id.Directory,
		Shard:       l.id.Shard,
		Generation:  w.generation,
		FirstLSN:    firstLSN,
		Salt:        w.salt,
	}
	if w.header == nil {
		w.header = disk.AlignedAlloc(format.BlockSize)
	}
	h.Put(w.header)
	return true
}

// AddFree takes a file that was made or erased.
func (l *List) AddFree(w *File) { l.free = append(l.free, w) }

// Recycle ends the use of the full files whose records are all below replay, which a durable checkpoint must name. It returns how many
// have become free, those that the caller must delete, and the kept ones, which it must retire.
func (l *List) Recycle(replay uint64) (freed int, obsolete, kept []*File) {
	for len(l.full) > 0 && l.full[0].lastLSN < replay {
		w := l.full[0]
		l.full = l.full[1:]
		if disabledrules.RecycleKept {
			w.kept = nil
		}
		if w.kept != nil {
			kept = append(kept, w)
		}
		switch {
		case w.damaged:
			l.damaged = append(l.damaged, w) // log repair needs it
		case w.kept != nil:
		case l.isSmall(w), w.held:
			obsolete = append(obsolete, w)
		default:
			l.free = append(l.free, w)
			freed++
		}
	}
	return freed, obsolete, kept
}

// TakeOldest removes the oldest free file, which must exist. After an opening the newest one is where the WAL ended.
func (l *List) TakeOldest() *File {
	w := l.free[0]
	l.free = l.free[1:]
	return w
}

// TakeUnneeded is TakeOldest, but returns nil if the pledged commits need the file or fewer than FilesReady would stay.
func (l *List) TakeUnneeded(pledged int64) *File {
	if len(l.free) <= FilesReady || !l.Admits(pledged+l.usable(l.free[0], format.BlockSize), false) {
		return nil
	}
	return l.TakeOldest()
}

// HasDamaged reports whether TakeDamaged would return a file.
func (l *List) HasDamaged() bool { return len(l.damaged) > 0 }

// TakeDamaged removes the damaged files that a checkpoint covers.
func (l *List) TakeDamaged() (files []*File) {
	files, l.damaged = l.damaged, nil
	return files
}

// Close closes all files. The threads of the shard must have ended.
func (l *List) Close() {
	for _, w := range append(l.Files(), l.damaged...) {
		_ = w.f.Close()
	}
}

// String describes the files, one on each line.
func (l *List) String() string {
	var b strings.Builder
	for _, w := range l.full {
		fmt.Fprintf(&b, "  full %s: generation %d, commits %d to %d\n", w.name, w.generation, w.firstLSN, w.lastLSN)
	}
	for _, w := range l.free {
		fmt.Fprintf(&b, "  free %s\n", w.name)
	}
	if l.cur != nil {
		fmt.Fprintf(&b, "  current %s: generation %d from %d, %d of %d bytes\n", l.cur.name, l.cur.generation, l.cur.firstLSN, l.cur.pos, l.cur.size)
	}
	return b.String()
}
