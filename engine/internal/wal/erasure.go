package wal

import (
	"slices"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
)

// LongAgo is a time, in unix milliseconds, that is always due for erasure.
const LongAgo = 1

// remains describes the bytes of a WAL file that may have records. The zero value stands for none.
type remains struct {
	since int64 // when the oldest were written, unix milliseconds
	to    int64 // where they end
}

// unwritten returns what the file's newest use has not overwritten. Shard.mu must be held.
func (w *File) unwritten() remains {
	if w.earlier.to <= w.pos {
		return remains{}
	}
	return w.earlier
}

// remains returns all that the file has. Shard.mu must be held.
func (w *File) remains() remains {
	r := w.unwritten()
	if w.pos == 0 {
		return r
	}
	return remains{since: older(r.since, w.begun/int64(time.Millisecond)), to: max(r.to, w.pos)}
}

// older returns the earlier of two times, where 0 is none.
func older(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// Inherit notes that a recycled file of an earlier process may hold records from the time erased on, and returns the time that counts for
// it. A file that cannot be overwritten in place is due at once, so that it is replaced. Recovery only.
func (w *File) Inherit(erased int64) (since int64) {
	w.earlier = remains{since: max(erased, LongAgo), to: w.End()}
	if w.replace = disk.CopiesOnWrite(w.f); w.replace {
		w.earlier.since = LongAgo
	}
	return w.earlier.since
}

// Progress is how far the commits of a shard have come.
type Progress struct {
	DurableLSN uint64
	DataLSN    uint64 // newest commit that holds more than a Mark
	LargeLSN   uint64 // oldest commit that an incomplete large batch needs; 0: none
	Pledged    int64
}

// Plan is the next step of erasure.
type Plan struct {
	File   *File  // a free file for Folder.Erase, which has left the list
	FreeTo uint64 // a round must free the files up to this LSN
	Mark   bool   // a commit must begin the next file
}

// PlanErasure returns what the recycled files need, and ends the current one if it is due. due gets the time of each file's oldest
// records, in unix milliseconds, or 0 for none.
func (l *List) PlanErasure(at Progress, due func(since int64) bool) (p Plan) {
	waits := false // a free file is due and cannot be spared
	for i, w := range l.free {
		if !due(w.remains().since) {
			continue
		}
		if waits = !l.takeFree(i, at); !waits {
			p.File = w
			return p
		}
	}
	for _, w := range l.full {
		needed := at.LargeLSN != 0 && w.lastLSN >= at.LargeLSN
		if w.kept == nil && (due(w.remains().since) || waits) && !needed {
			p.FreeTo = max(p.FreeTo, w.lastLSN, 1)
		}
	}
	cur := l.cur
	if cur == nil {
		p.Mark = waits
		return p
	}
	if cur.kept != nil {
		return p
	}
	held := cur.remains()
	if at.DataLSN < cur.firstLSN {
		held = cur.unwritten() // it has only Marks, and ending it would write another one
	}
	if due(held.since) || waits && l.usable(cur, cur.pos) < l.commitBytes {
		l.ending = true
	}
	p.Mark = l.EndsEarly(at.Pledged)
	return p
}

// ReuseFirst moves the free files that have records before the empty ones, so that commits overwrite them and erasure need not. It does
// nothing before the current file has a durable commit, because the newest free file may be where the WAL ends. Shard.mu must be held.
func (l *List) ReuseFirst(durableLSN uint64) {
	if l.cur == nil || durableLSN < l.cur.firstLSN {
		return
	}
	isEmpty := func(w *File) bool { return w.remains() == remains{} }
	used := slices.DeleteFunc(slices.Clone(l.free), isEmpty)
	l.free = append(used, slices.DeleteFunc(l.free, func(w *File) bool { return !isEmpty(w) })...)
}

// takeFree removes a free file from its list, unless appends or an opening would miss it. Shard.mu must be held.
func (l *List) takeFree(i int, at Progress) bool {
	all := l.free
	if l.cur == nil || at.DurableLSN < l.cur.firstLSN || len(all) < FilesReady {
		return false
	}
	if l.free = slices.Concat(all[:i], all[i+1:]); l.Admits(at.Pledged+l.commitBytes, true) {
		return true
	}
	l.free = all
	return false
}

// Erase overwrites the records of a Plan's file. Those of its newest use may stay unless whole is set. Where overwriting needs space, it
// deletes the file instead. One that stays belongs to List.AddFree, also after an error.
func (d *Folder) Erase(w *File, whole bool) (stays bool, err error) {
	if !w.replace {
		err = d.overwrite(w, whole || w.pos == 0)
	}
	if w.replace || disk.NoSpace(err) {
		d.Delete(w)
		return false, d.o.SyncDir(d.o.Dir)
	}
	return true, err
}

// overwrite is the part of Erase that writes. Both headers are durably gone before a commit of the newest use is touched.
func (d *Folder) overwrite(w *File, whole bool) error {
	from, to := w.pos, w.remains().to
	if whole {
		for _, pos := range []int64{0, w.End()} {
			if _, err := w.f.WriteAt(disk.AlignedAlloc(format.BlockSize), pos); err != nil {
				return err
			}
		}
		if err := w.f.Fdatasync(); err != nil {
			return err
		}
		from = format.BlockSize
	}
	if err := d.o.WriteZeros(w.f, from, to, gate.Copy); err != nil {
		return err
	}
	if w.earlier = (remains{}); whole {
		w.generation, w.pos, w.begun = 0, 0, 0
	}
	return nil
}
