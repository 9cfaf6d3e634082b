package logdb

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"millrace/engine/disk"
	"millrace/internal/disabledrules"
)

// The copy is a second journal with the same records. Invariant: while it has its seal, it has every frame that was acknowledged,
// so a replica that starts from it has forgotten no vote.
//
// Versions up to 0.4.0 do not update the copy. The seal therefore has the name of their temporary journal, which they overwrite
// whenever they open the store.
const (
	copyName = journalName + ".copy"
	sealName = journalName + disk.TempSuffix
	sealText = "journal.copy is up to date. Versions that do not update it replace this file.\n"

	// copyRetryFrames is after how many frames a store without a copy tries to make one.
	copyRetryFrames = 64
)

func isSealed(o *Options) bool {
	b, err := disk.ReadFile(o.FS, filepath.Join(o.Dir, sealName), int64(len(sealText)))
	return err == nil && string(b) == sealText || disabledrules.StaleCopyTrusted
}

// replayFile replays the journal or its copy. The error of a missing file is fs.ErrNotExist.
func replayFile(o *Options, name string) (*replayed, error) {
	path := filepath.Join(o.Dir, name)
	b, err := disk.ReadFile(o.FS, path, maxJournalBytes)
	if errors.Is(err, syscall.EIO) {
		return nil, &CorruptionError{File: path, Reason: syscall.EIO.Error()}
	} else if err != nil {
		return nil, err
	}
	return replayJournal(path, b)
}

// replayIntact replays the journal, or its copy if the journal is damaged or missing. bypassed is that damage.
func replayIntact(o *Options) (r *replayed, bypassed *CorruptionError, err error) {
	r, err = replayFile(o, journalName)
	bypassed, _ = errors.AsType[*CorruptionError](err)
	if errors.Is(err, fs.ErrNotExist) {
		bypassed = &CorruptionError{File: o.Dir, Reason: "the file " + journalName + " is missing"}
	}
	if bypassed == nil || !isSealed(o) {
		return r, nil, err
	}
	r, copyErr := replayFile(o, copyName)
	switch {
	case copyErr == nil:
		return r, bypassed, nil
	case errors.Is(copyErr, ErrDamaged), errors.Is(copyErr, fs.ErrNotExist):
		return nil, nil, bypassed
	}
	return nil, nil, copyErr
}

// Restorable returns the damage in one of the two files that the next Open repairs from the other, or nil. It changes nothing.
func Restorable(o Options) *CorruptionError {
	_, damage, err := replayIntact(&o)
	if err == nil && damage == nil && isSealed(&o) {
		_, err = replayFile(&o, copyName)
		damage, _ = errors.AsType[*CorruptionError](err)
	}
	return damage
}

// writeCopy replaces the copy, and seals it. write must be held.
func (db *DB) writeCopy() error {
	h := db.o.newHeader(db.journal.header.generation, db.journal.nextSeq)
	db.mu.RLock()
	j, err := writeJournal(db.o.FS, filepath.Join(db.o.Dir, copyName), h, db.state)
	db.mu.RUnlock()
	if err != nil {
		return err
	}
	db.closeCopy()
	if db.second = j; isSealed(&db.o) {
		return nil
	}
	f, err := db.o.FS.OpenFile(filepath.Join(db.o.Dir, sealName), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(sealText), 0)
	return errors.Join(err, f.Fdatasync(), f.Close(), db.o.FS.SyncDir(db.o.Dir))
}

// renewCopy is writeCopy for a store whose copy is up to date or gone, and may stay so. write must be held.
func (db *DB) renewCopy() {
	err := db.writeCopy()
	if _, lost := errors.AsType[*directoryError](err); lost {
		db.fail(err)
	} else if err != nil {
		db.o.Logger.Debug("raft log: the copy of the journal is not renewed", "err", err)
	}
}

// appendBoth makes a frame durable in the journal and in the copy, at the same time. After a crash, either may therefore have a last
// frame that the other lacks, and that was not acknowledged. write must be held.
func (db *DB) appendBoth(payload []byte) error {
	if db.second == nil {
		return db.journal.append(payload)
	}
	var err, copyErr error
	db.o.runBoth(func() { err = db.journal.append(payload) }, func() {
		if copyErr = db.second.room(len(payload)); copyErr == nil {
			copyErr = db.second.append(payload)
		}
	})
	if err != nil {
		return err
	}
	return db.dropCopyIfFull(copyErr)
}

func runConcurrently(a, b func()) {
	var wg sync.WaitGroup
	wg.Go(b)
	a()
	wg.Wait()
}

// dropCopyIfFull durably deletes a copy that cannot follow the journal for lack of space. It returns any other error.
func (db *DB) dropCopyIfFull(err error) error {
	if !isNoSpace(err) {
		return err
	}
	db.o.Logger.Warn("raft log: no space for the copy of the journal, continuing without one", "err", err)
	db.closeCopy()
	if err := db.o.FS.Remove(filepath.Join(db.o.Dir, copyName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return db.o.FS.SyncDir(db.o.Dir)
}

func (db *DB) closeCopy() {
	if db.second != nil {
		_ = db.second.file.Close() // its frames are flushed
		db.second = nil
	}
}
