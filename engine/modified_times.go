package engine

import (
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// rsync and most backup programs skip a file whose size and time, in whole seconds, they have seen before. WAL files keep their size
// while they are written, so a pass in the second of the last write would leave a stale copy for ever. Each such file therefore gets
// a later time when the engine has finished with it.

// showChanged gives files a time of modification that no earlier pass can have seen.
func (e *Engine) showChanged(paths ...string) {
	if e.o.FS != disk.OS() {
		return
	}
	for _, path := range paths {
		disk.SetModified(path, time.Now().Add(time.Second)) // the clock of the filesystem, not that of Options.Now
	}
}

// showClosed is showChanged for all files of a closed engine that change without growing.
func (e *Engine) showClosed() {
	e.showChanged(e.o.path(format.MetaName), e.o.path(format.MetaCopyName), e.o.path(format.TableName), e.o.path(format.UnflushedName))
	for _, s := range e.shards {
		for _, w := range s.wal.Files() {
			_ = w.Disk().AdviseDontNeed(0, 0) // an earlier pass may have cached a block while it was being written
			e.showChanged(s.walPath(w.Name()))
		}
	}
}
