package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// The WAL files of a shard are in the shard's folder, or in format.WALFolder there: a link to a folder on another disk
// (offline.PlaceWAL).

// WALDir is the folder of the first shard's WAL files.
func (e *Engine) WALDir() string { return e.shards[0].walDir }

// WALFreeBytes is what the filesystem of the WAL has left.
func (e *Engine) WALFreeBytes() int64 {
	free, _, err := e.fs.Statfs(e.WALDir())
	if err != nil {
		return 0
	}
	return free
}

// walSpace returns what the filesystem of the WAL has left, and what must stay free there. Checkpoints need that; WAL
// files are overwritten in place.
func (e *Engine) walSpace() (free, reserve int64) {
	free, total, err := e.fs.Statfs(e.WALDir())
	if err != nil {
		return math.MaxInt64, 0 // a write will report the error
	}
	return free, min(e.o.DiskReserveBytes, DiskReserve(total))
}

// findWAL finds the folder of the WAL files. It refuses to begin a new WAL where there was one: records that are in no
// segment yet would be lost silently, and without a checkpoint all of them.
func (s *Shard) findWAL() (err error) {
	if s.walDir, err = format.WALDir(s.e.fs, s.dir); err != nil {
		return err
	}
	names, err := s.e.fs.ReadDir(s.walDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	there := slices.ContainsFunc(names, func(name string) bool {
		if s.walDir != s.dir {
			return name == format.WALMark
		}
		_, checkpoint := format.CheckpointNumber(name)
		_, _, wal := format.ParseWALFile(name)
		return wal || checkpoint
	})
	if there || s.walDir == s.dir && s.id >= s.e.meta.Shards {
		return nil
	}
	return fmt.Errorf("the write-ahead log is not in %s: is its disk mounted? If it is lost, see: millrace log repair", s.walDir)
}

// markWALs names this directory and this opening as the owner of its WAL folders, so that copies of the directory do not
// use them. If a WAL's disk is full, the next opening does it.
func (e *Engine) markWALs() error {
	for _, s := range e.shards {
		if s.walDir == s.dir {
			continue
		}
		if err := format.WriteWALOwner(e.fs, s.walDir, e.o.Dir, e.meta.Incarnation); err != nil && !disk.NoSpace(err) {
			return fmt.Errorf("engine: %w", err)
		}
	}
	return nil
}

// noteShards stores the number of shards, so that later openings expect their WALs.
func (e *Engine) noteShards() error {
	e.metaMu.Lock()
	defer e.metaMu.Unlock()
	if e.meta.Shards >= len(e.shards) {
		return nil
	}
	m := e.meta
	m.Shards = len(e.shards)
	if err := e.replaceMeta(m); err != nil {
		if disk.NoSpace(err) {
			return nil // the next opening does it
		}
		return err
	}
	e.meta.Shards = m.Shards
	return nil
}
