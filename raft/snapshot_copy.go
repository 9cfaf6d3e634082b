package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/lni/dragonboat/v4/raftpb"

	"millrace/engine/disk"
	"millrace/raft/logdb"
)

const (
	logDir             = "log"
	snapshotCopyPrefix = "snapshot-"
	// snapshotFlagName is a file that dragonboat keeps beside a snapshot until the log has recorded it.
	snapshotFlagName = "dragonboat.snapshot.message"
)

// storedSnapshot is a snapshot's file and its copy beside the journal. The journal has their checksum, so an outdated copy is never used.
type storedSnapshot struct {
	fs           disk.FS
	path, second string
	sum          logdb.FileSum // zero if there is nothing to verify
}

func snapshotCopyName(index uint64) string {
	return fmt.Sprintf("%s%d.copy", snapshotCopyPrefix, index)
}

func storedAt(fsys disk.FS, dir string, s raftpb.Snapshot, sum logdb.FileSum) storedSnapshot {
	return storedSnapshot{fs: fsys, path: snapshotPath(dir, s), second: filepath.Join(dir, logDir, snapshotCopyName(s.Index)), sum: sum}
}

// newestSnapshot returns the snapshot that a replica's log names.
func newestSnapshot(fsys disk.FS, dir string, log *logdb.DB, replica uint64) storedSnapshot {
	s, sum := log.SnapshotWithSum(shardID, replica)
	return storedAt(fsys, dir, s, sum)
}

// verify returns a logdb.CorruptionError if one of the two files is damaged or missing. It names a path that exists.
func (s storedSnapshot) verify(path string) error {
	if s.sum == (logdb.FileSum{}) {
		return nil
	}
	sum, err := sumFile(s.fs, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &logdb.CorruptionError{File: filepath.Dir(filepath.Dir(s.second)), Reason: "the file " + filepath.Base(path) + " is missing"}
	case errors.Is(err, syscall.EIO):
		return &logdb.CorruptionError{File: path, Reason: syscall.EIO.Error()}
	case err == nil && sum != s.sum:
		return &logdb.CorruptionError{File: path, Reason: fmt.Sprintf("%d bytes with checksum %08x, was %d with %08x", sum.Size, sum.CRC, s.sum.Size, s.sum.CRC)}
	}
	return err
}

// intact returns the path of a file that has the snapshot.
func (s storedSnapshot) intact() (string, error) {
	err := s.verify(s.path)
	if !errors.Is(err, logdb.ErrDamaged) {
		return s.path, err
	}
	if copyErr := s.verify(s.second); !errors.Is(copyErr, logdb.ErrDamaged) {
		return s.second, copyErr
	}
	return "", err
}

// restore replaces a damaged or missing file by the other one. That needs no free space, but the snapshot may stay without a copy.
func (s storedSnapshot) restore(log *slog.Logger) error {
	from, err := s.intact()
	if err != nil {
		return err
	}
	if from != s.path {
		log.Warn("metadata snapshot is damaged or missing, and is restored from its copy", "file", s.path)
		if err := disk.MkdirAllDurable(s.fs, filepath.Dir(s.path), 0o755); err != nil {
			return fmt.Errorf("raft: %w", err)
		}
		if err := errors.Join(s.fs.Rename(from, s.path), s.fs.SyncDir(filepath.Dir(s.path))); err != nil {
			return fmt.Errorf("raft: %w", err)
		}
	}
	if s.verify(s.second) != nil {
		s.writeCopy(log)
	}
	return nil
}

// writeCopy makes the copy, and deletes those of all other snapshots but the named ones.
func (s storedSnapshot) writeCopy(log *slog.Logger, keep ...string) {
	dir := filepath.Dir(s.second)
	names, _ := s.fs.ReadDir(dir) // the next call deletes what this one leaves
	for _, name := range names {
		if strings.HasPrefix(name, snapshotCopyPrefix) && !slices.Contains(keep, name) {
			_ = s.fs.Remove(filepath.Join(dir, name))
		}
	}
	b, err := disk.ReadFile(s.fs, s.path, math.MaxInt64)
	if err == nil {
		err = disk.WriteFileAtomic(s.fs, s.second, b)
	}
	if err != nil {
		log.Warn("metadata snapshot has no copy", "err", err)
	}
}

// removeCopiesBefore deletes the copies of the snapshots below an index. A copy above it may be about to be recorded.
func removeCopiesBefore(fsys disk.FS, dir string, index uint64) error {
	dir = filepath.Join(dir, logDir)
	names, err := fsys.ReadDir(dir)
	for _, name := range names {
		var of uint64
		if _, notCopy := fmt.Sscanf(name, snapshotCopyPrefix+"%d", &of); notCopy != nil || of >= index {
			continue
		}
		if failed := fsys.Remove(filepath.Join(dir, name)); !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// removeSnapshotFlags deletes the flag files that a crash has left below path. Dragonboat cannot start with a damaged one, and
// keeps only the snapshot that the log names, with or without them.
func removeSnapshotFlags(fsys disk.FS, path string) {
	if filepath.Base(path) == snapshotFlagName {
		_ = fsys.Remove(path) // dragonboat tries again
		return
	}
	names, _ := fsys.ReadDir(path) // a file has none
	for _, name := range names {
		removeSnapshotFlags(fsys, filepath.Join(path, name))
	}
}
