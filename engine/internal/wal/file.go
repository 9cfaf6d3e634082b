package wal

import (
	"sync/atomic"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// File is one file of a shard's WAL. All blocks of a recycled one are written when it is made and overwritten from then
// on, so that a commit never allocates. A kept one is written once.
type File struct {
	f    disk.File
	name string // base name
	size int64
	kept any // see Kept; nil for a recycled file

	// The current use. The driver owns these fields; Shard.mu guards lastLSN and the lists of files.
	generation uint64
	firstLSN   uint64
	lastLSN    uint64
	salt       [format.SaltBytes]byte
	pos        int64       // where the next commit goes
	newer      atomic.Bool // it has commits that version 0.1.0 refuses
	fresh      bool        // its header has not been submitted yet
	begun      int64       // unix nanoseconds
	earlier    remains     // what it had when this use began
	replace    bool        // the filesystem does not overwrite it in place
	header     []byte
	damaged    bool // recovery found damage in it: kept, never reused
	held       bool // it has a second name for log repair: deleted, not reused
	cut        bool // recovery found no header in its last block
}

// NewKept returns a prepared kept file for List.Begin. f must be locked, and durable with its size and name.
func NewKept(f disk.File, name string, size int64, kept any) *File {
	return &File{f: f, name: name, size: size, kept: kept}
}

// Kept returns the caller's state of a kept file, or nil for a recycled one.
func (w *File) Kept() any { return w.kept }

// Disk returns the open file. It needs no lock.
func (w *File) Disk() disk.File { return w.f }

// Name returns the base name. It needs no lock.
func (w *File) Name() string { return w.name }

// Size returns the size, both headers included. It needs no lock.
func (w *File) Size() int64 { return w.size }

// Generation returns the number of the newest use, or 0 if the file has no header.
func (w *File) Generation() uint64 { return w.generation }

// FirstLSN returns the first commit of the newest use.
func (w *File) FirstLSN() uint64 { return w.firstLSN }

// LastLSN returns the last commit of a full file.
func (w *File) LastLSN() uint64 { return w.lastLSN }

// Begun returns when this process last began the file, in unix nanoseconds, or 0.
func (w *File) Begun() int64 { return w.begun }

// Pos returns where the next commit goes.
func (w *File) Pos() int64 { return w.pos }

// End is where commits must stop: the last block repeats the file header.
func (w *File) End() int64 { return w.size - format.BlockSize }

// Fits reports whether a commit of that size fits into the rest of the file.
func (w *File) Fits(size int64) bool { return w.pos+size <= w.End() }

// Place returns the position of the next commit, which must fit, and moves behind it.
func (w *File) Place(size int64) int64 {
	w.pos += size
	return w.pos - size
}

// Seal writes header, trailer and checksums into the commit mem, for this use of the file. It sets h.Generation.
func (w *File) Seal(h *format.CommitHeader, mem []byte) {
	if h.Features != 0 {
		w.newer.Store(true)
	}
	h.Generation = w.generation
	h.Seal(mem, &w.salt)
}

// Fresh reports whether TakeHeader is still due for this use.
func (w *File) Fresh() bool { return w.fresh }

// TakeHeader returns the block that the caller must write at 0 and at End. Recovery finds no commit without it. Driver only.
func (w *File) TakeHeader() []byte {
	w.fresh = false
	return w.header
}
