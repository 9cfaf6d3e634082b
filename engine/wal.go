package engine

import (
	"crypto/rand"
	"fmt"

	"millrace/engine/internal/wal"
	"millrace/engine/internal/window"
)

// initWAL gives the shard a WAL without files, once walDir is known.
func (s *Shard) initWAL() {
	e := s.e
	id := wal.Identity{Directory: e.meta.DirectoryID, Shard: uint32(s.id)}
	s.wal = wal.NewList(id, e.o.CommitBytesMax, e.o.salt)
	s.walFolder = wal.NewFolder(wal.Options{
		FS: e.fs, Dir: s.walDir, ID: id, OpenDirect: e.openDirect, SyncDir: e.syncDir, WriteZeros: s.writeZeros,
		Warn: e.warn, OnWindow: func(w window.ID) { e.o.onWindow(w) },
	})
}

// pledged is the bytes of the WAL that are promised to commits without a place, and to the parts of a large batch. Shard.mu must be held.
func (s *Shard) pledged() int64 { return s.commits.pledged + s.large.reserve }

// walAdmits is wal.List.Admits for n bytes beside the pledged ones. Shard.mu must be held.
func (s *Shard) walAdmits(n int64, isAppend bool) bool { return s.wal.Admits(s.pledged()+n, isAppend) }

// beginFile makes a kept or a free file the current one. With keptOnly it fails rather than take a free one. Shard.mu must be held.
func (s *Shard) beginFile(firstLSN uint64, keptOnly bool) bool {
	now, last := s.e.now().UnixNano(), s.wal.Current()
	kept := s.kept.take(now)
	if kept == nil && keptOnly || !s.wal.Begin(kept, firstLSN, now) {
		return false
	}
	if last != nil {
		s.kept.left(last)
	}
	return true
}

func randomBytes(b []byte) {
	if _, err := rand.Read(b); err != nil {
		panic(fmt.Sprintf("BUG: no random bytes: %v", err))
	}
}
