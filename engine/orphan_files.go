package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// Orphan files are segment files that no checkpoint names. A crash leaves them when it comes between the writing of a segment
// and the checkpoint that would have named it, or between the checkpoint that no longer names one and its deletion.
// Only right after recovery can they be distinguished from other files, so they are noted there and deleted later, slowly.
//
// A log's folder is deleted only if the checkpoint says that the log was dropped. So the checkpoint keeps the entry of
// a dropped log until the folder is durably gone. An unknown folder is kept and reported.
//
// With damage in the directory nothing is deleted, because a repair may need an orphan file.

// orphanFiles is what recovery has noted for deleteOrphanFiles.
type orphanFiles struct {
	dirs []string // folders of dropped logs
	logs []orphanFilesLog
	kept []orphanEra
}

// orphanFilesLog is a log and the segments that its checkpoint named. Other files in its folder are orphans if an earlier
// incarnation made them.
type orphanFilesLog struct {
	l     *Log
	named []format.SegmentID
}

// orphanPause is the rest after each file, because unlinks of large ones hold the filesystem's journal.
const orphanPause = 5 * time.Millisecond

// findOrphanFiles finds the orphan files at the end of recovery, before anything changes.
func (e *Engine) findOrphanFiles() error {
	names, err := e.fs.ReadDir(e.o.path(format.LogsName))
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	damaged := len(e.report.Damage) > 0 || len(e.report.Quarantined) > 0
	e.unknownIDs = make(map[uint64]bool)
	for _, name := range names {
		id, ok := format.LogDirID(name)
		if !ok {
			continue // no log's folder
		}
		l := e.byID[id]
		if l == nil && !e.droppedLog(id) {
			e.noteUnknown(name, id)
			continue
		}
		if damaged {
			continue
		}
		if l == nil {
			e.orphanFiles.dirs = append(e.orphanFiles.dirs, e.o.path(format.LogsName, name))
			continue
		}
		e.orphanFiles.logs = append(e.orphanFiles.logs, orphanFilesLog{l: l, named: l.stable.Named()})
	}
	if !damaged && len(e.report.Unknown) == 0 { // else a lost entry would free the only copy of its log's batches
		for _, o := range e.orphanFiles.kept {
			o.release()
		}
	}
	return nil
}

// droppedLog reports whether a checkpoint says that the log was dropped.
func (e *Engine) droppedLog(id uint64) bool {
	for _, s := range e.shards {
		if dropped, _ := s.checkpointer.file.Lookup(id); dropped {
			return true
		}
	}
	return false
}

// noteUnknown reports the folder of a log that neither a checkpoint nor the WAL has: its entry was lost, or it came from elsewhere.
func (e *Engine) noteUnknown(name string, id uint64) {
	path := e.o.path(format.LogsName, name)
	e.unknownIDs[id] = true
	e.report.Unknown = append(e.report.Unknown, path)
	if given := e.nextLogID.Load(); id > given {
		e.o.Warn("%s is kept: log id %d is above the highest id of the checkpoint, %d, so the directory belongs to another checkpoint", path, id, given)
		return
	}
	e.o.Warn("%s is kept: neither checkpoint nor WAL has log %d, or a record that it was dropped", path, id)
}

// foldersLeft returns the ids of the logs that have a folder. A folder that is missing stays so: log ids are not used
// twice, and the flush makes its absence durable.
func (e *Engine) foldersLeft() (map[uint64]bool, error) {
	names, err := e.fs.ReadDir(e.o.path(format.LogsName))
	if err != nil {
		return nil, err
	}
	left := make(map[uint64]bool, len(names))
	for _, name := range names {
		if id, ok := format.LogDirID(name); ok {
			left[id] = true
		}
	}
	return left, e.syncDir(e.o.path(format.LogsName))
}

// runOrphanDeletion deletes the orphan files, once.
func (e *Engine) runOrphanDeletion(quit <-chan struct{}) {
	rest := time.NewTimer(0) // how long a thread rests, not what time it is
	defer rest.Stop()
	e.deleteOrphanFiles(func() bool {
		rest.Reset(orphanPause)
		select {
		case <-quit:
			return false
		case <-rest.C:
			return e.failed.Load() == nil
		}
	})
}

// deleteOrphanFiles deletes what findOrphanFiles has found. It calls goOn after each file and stops when that returns false.
func (e *Engine) deleteOrphanFiles(goOn func() bool) {
	found := e.orphanFiles
	e.orphanFiles = orphanFiles{}
	deleted := 0
	defer func() {
		if deleted > 0 {
			e.o.Warn("deleted %d files that were left by a crash", deleted)
		}
	}()
	for _, dir := range found.dirs {
		if !e.deleteIn(dir, func(format.SegmentID) bool { return true }, &deleted, goOn) {
			return
		}
		if err := e.fs.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			e.o.Warn("cannot delete the directory of a dropped log: %v", err)
		}
	}
	for _, s := range found.logs {
		named := make(map[format.SegmentID]bool, len(s.named))
		for _, id := range s.named {
			named[id] = true
		}
		orphaned := func(id format.SegmentID) bool {
			return id.Generation < e.meta.FirstGeneration() && !named[id]
		}
		if !e.deleteIn(s.l.stable.Dir(), orphaned, &deleted, goOn) {
			return
		}
	}
}

// deleteIn deletes the orphan segment and index files of a folder.
func (e *Engine) deleteIn(dir string, orphaned func(format.SegmentID) bool, deleted *int, goOn func() bool) bool {
	names, err := e.fs.ReadDir(dir)
	if err != nil {
		return true // the log was dropped meanwhile
	}
	for _, name := range names {
		id, ok := format.ParseSegmentFile(strings.TrimSuffix(name, disk.TempSuffix))
		if !ok || !orphaned(id) {
			continue
		}
		path := filepath.Join(dir, name)
		err := e.eraser.Remove(e.fs, path)
		for errors.Is(err, disk.ErrErasing) && goOn() {
			err = e.eraser.Remove(e.fs, path)
		}
		switch {
		case err == nil:
			*deleted++
		case !errors.Is(err, fs.ErrNotExist):
			e.o.Warn("delete %s: %v", path, err)
		}
		if !goOn() {
			return false
		}
	}
	return true
}
