package engine

import (
	"fmt"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/wal"
)

// namesTick is the time between two calls of checkNames.
const namesTick = time.Second

// The kernel lets a process write to files that have been deleted. The checks of this file end the directory's service when that
// happens, because what it acknowledges from then on would be gone at the next start.

// errVanished is the error for a file or folder that another program has deleted or moved.
func errVanished(path string) error {
	return fmt.Errorf("engine: %s was deleted, moved or unmounted while the broker was running", path)
}

// checkNames returns an error if the directory or the current file of a WAL has lost its name. Housekeeping only.
func (e *Engine) checkNames() error {
	missing := func(path string) bool {
		_, err := e.fs.Stat(path)
		return isMissing(err)
	}
	paths := []string{e.o.path(format.MetaName), e.o.path(format.LogsName)}
	if e.hasMetadata = e.hasMetadata || !missing(e.o.path(format.RaftName)); e.hasMetadata {
		paths = append(paths, e.o.path(format.RaftName))
	}
	for _, s := range e.shards {
		paths = append(paths, s.dir)
	}
	for _, path := range paths {
		if missing(path) {
			return errVanished(path)
		}
	}
	for _, s := range e.shards {
		// A file that was current before and after the call cannot have been retired or removed by the shard.
		if w := s.currentFile(); w != nil && missing(s.walPath(w.Name())) && s.currentFile() == w {
			return errVanished(s.walPath(w.Name()))
		}
	}
	if lock, ok := e.lock.(disk.File); ok { // a copy may have taken the place of the directory
		return e.checkLinked(lock)
	}
	return nil
}

func (s *Shard) currentFile() *wal.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wal.Current()
}

// checkLinked returns an error if an open file has been deleted. A round calls it for the files that take over from the WAL.
func (e *Engine) checkLinked(f disk.File) error {
	if e.countsLinks && !disk.IsLinked(f) {
		return errVanished(f.Name())
	}
	return nil
}
