package logdb

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"millrace/engine/disk"
)

const (
	// Name is the store's name in dragonboat.
	Name = "millrace-journal"

	defaultRewriteBytes = 8 << 20
	defaultMarkDelay    = 100 * time.Millisecond
	defaultFullRetry    = 200 * time.Millisecond
)

// ErrClosed is returned by calls after Close.
var ErrClosed = errors.New("raft log is closed")

var errAborted = errors.New("raft log was aborted")

// Options are the options of Open.
type Options struct {
	Dir string
	FS  disk.FS
	// MustExist makes Open fail with fs.ErrNotExist instead of creating a journal.
	MustExist bool
	// DropCovered makes Open remove the entries that the snapshot covers. Dragonboat does not read them after a restart.
	DropCovered bool
	// Salt returns the random part of a file's checksums; nil means crypto/rand.
	Salt func() [16]byte
	// RewriteBytes is the size from which a journal of mostly removed records is rewritten; 0 means 8 MiB.
	RewriteBytes int64
	// MarkDelay is how long the store is idle before it flushes the mark after the last frame, so that later damage
	// of that frame is not taken for a torn write. 0 means 100 ms; if negative, only the next frame and Close flush
	// the mark.
	MarkDelay time.Duration
	// SumFile returns size and checksum of a snapshot's file, for VerifySnapshot; nil means no checksums.
	SumFile func(pb.Snapshot) (FileSum, error)
	// OnSnapshot is called before a snapshot with a file is recorded in place of the one at index before. It may be nil.
	OnSnapshot func(s pb.Snapshot, before uint64)
	// OnFailed is called once, on its own goroutine, when nothing can be made durable any more. The call that met the
	// failure and all later ones wait for Abort, because dragonboat would end the process on an error.
	OnFailed func(error)
	Logger   *slog.Logger

	fullRetry time.Duration     // interval at which a full disk is tried again; 0 means 200 ms
	runBoth   func(a, b func()) // nil means runConcurrently; a simulation takes the order from its seed
	packed    bool              // makes files in the layout of versions up to 0.8.0, for tests
}

// newHeader returns the header of a new file.
func (o *Options) newHeader(generation, firstSeq uint64) fileHeader {
	return fileHeader{generation: generation, firstSeq: firstSeq, salt: o.Salt(), packed: o.packed}
}

// DB is a raftio.ILogDB. It is safe for concurrent use.
type DB struct {
	o Options

	// write is held while a frame, a rewrite or a flush is under way. Lock order: write, then mu. write guards the
	// fields up to timer.
	write    sync.Mutex
	journal  *journal
	second   *journal        // its copy; nil while there is no space for one
	deferred map[nodeID]bool // replicas whose state or removedTo is newer in memory than in the journal
	live     int64           // size of the journal after the last rewrite
	failed   error
	closed   bool
	marked   uint64 // last sequence whose mark is durable
	timer    *time.Timer
	size     atomic.Int64 // size of the journal, for Size
	waiting  atomic.Bool  // a call waits for space, or for Abort after a failure

	mu    sync.RWMutex
	state *state

	abort     chan struct{}
	abortOnce sync.Once
}

var _ raftio.ILogDB = (*DB)(nil)

// Open replays the journal of a directory and rewrites it. It creates the journal if there is none.
func Open(o Options) (*DB, error) {
	if o.Salt == nil {
		o.Salt = randomSalt
	}
	if o.RewriteBytes == 0 {
		o.RewriteBytes = defaultRewriteBytes
	}
	if o.MarkDelay == 0 {
		o.MarkDelay = defaultMarkDelay
	}
	if o.fullRetry == 0 {
		o.fullRetry = defaultFullRetry
	}
	if o.runBoth == nil {
		o.runBoth = runConcurrently
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if err := disk.MkdirAllDurable(o.FS, o.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	path := filepath.Join(o.Dir, journalName)
	r, bypassed, err := replayIntact(&o)
	switch {
	case bypassed != nil:
		o.Logger.Warn("raft log: the journal is damaged or missing, and is restored from its copy", "err", bypassed)
		err = errors.Join(o.FS.Rename(filepath.Join(o.Dir, copyName), path), o.FS.SyncDir(o.Dir))
	case errors.Is(err, fs.ErrNotExist) && !o.MustExist:
		r, err = &replayed{state: newState(), nextSeq: 1}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	if r.cut > 0 {
		o.Logger.Info("raft log: removed a torn last frame, which was never acknowledged", "bytes", r.cut, "frame", r.nextSeq)
	}
	if o.DropCovered {
		for _, n := range r.state.nodes {
			r.state.removeTo(n, n.snapshot.meta.Index)
		}
	}
	db := &DB{o: o, deferred: map[nodeID]bool{}, state: r.state, abort: make(chan struct{})}
	h := o.newHeader(r.header.generation+1, r.nextSeq)
	db.journal, err = writeJournal(o.FS, path, h, r.state)
	r.state.dropped = r.state.dropped && err != nil
	if isNoSpace(err) && r.size > 0 {
		// A full disk must not keep a broker from starting and serving reads. The old file has reserved space.
		o.Logger.Warn("raft log: no space to rewrite the journal, continuing the old one", "err", err)
		db.journal, err = continueJournal(o.FS, o.Dir, r)
	}
	if err != nil {
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	if err := db.dropCopyIfFull(db.writeCopy()); err != nil {
		db.closeCopy()
		return nil, errors.Join(fmt.Errorf("open raft log: %w", err), db.journal.file.Close())
	}
	db.live, db.marked = db.journal.pos, db.journal.synced
	db.size.Store(db.live)
	return db, nil
}

// Read replays the journal of a directory that no process has open, and changes nothing. Writes to the store return
// ErrClosed.
func Read(o Options) (*DB, error) {
	r, _, err := replayIntact(&o)
	if err != nil {
		return nil, fmt.Errorf("read raft log: %w", err)
	}
	return &DB{o: o, state: r.state, closed: true, abort: make(chan struct{})}, nil
}

func randomSalt() (salt [16]byte) {
	_, _ = rand.Read(salt[:]) // never fails since Go 1.24
	return salt
}

// Name is part of raftio.ILogDB.
func (db *DB) Name() string { return Name }

// BinaryFormat is part of raftio.ILogDB; the journal's own header carries the version.
func (db *DB) BinaryFormat() uint32 { return raftio.PlainLogDBBinVersion }

// Abort releases every call that waits for a failed or full disk, as if it had succeeded. Later calls record no
// snapshots. The caller must pass on no success of such calls, and must not change snapshot files once Aborted is
// closed.
func (db *DB) Abort() { db.abortOnce.Do(func() { close(db.abort) }) }

// Waiting reports whether calls wait for space or, after a failure, for Abort.
func (db *DB) Waiting() bool { return db.waiting.Load() }

// Aborted returns a channel that Abort closes.
func (db *DB) Aborted() <-chan struct{} { return db.abort }

func (db *DB) aborted() bool {
	select {
	case <-db.abort:
		return true
	default:
		return false
	}
}

// Close flushes deferred changes and closes the journal.
func (db *DB) Close() error {
	db.write.Lock()
	defer db.write.Unlock()
	if db.closed {
		return nil
	}
	db.closed = true
	if db.timer != nil {
		db.timer.Stop()
	}
	var err error
	if db.failed == nil {
		if payload := db.appendDeferred(nil, nil); len(payload) > 0 {
			err = db.journal.append(payload)
		}
		if err == nil {
			err = db.journal.file.Fdatasync()
		}
	}
	db.closeCopy()
	return errors.Join(err, db.journal.file.Close())
}

// Size returns the length of the journal in bytes.
func (db *DB) Size() int64 { return db.size.Load() }

// commit makes a frame durable and then visible. write must be held.
func (db *DB) commit(payload []byte, touched map[nodeID]bool) error {
	if db.closed {
		return ErrClosed
	}
	payload = db.appendDeferred(payload, touched)
	if db.failed == nil && !db.waitRoom(len(payload)) {
		db.failed = errAborted // later frames must not follow a gap
	}
	if db.failed == nil {
		if err := db.appendBoth(payload); err != nil {
			db.fail(err)
		}
		db.size.Store(db.journal.pos)
	}
	if db.failed != nil {
		<-db.abort // from then on only the state in memory changes, until dragonboat has stopped
	}
	db.mu.Lock()
	err := db.state.replay(payload)
	clear(db.deferred)
	db.mu.Unlock()
	if err != nil {
		panic(fmt.Sprintf("BUG: raft log cannot read its own frame: %v", err))
	}
	if db.failed == nil {
		db.armMark()
		if db.second == nil && db.journal.synced%copyRetryFrames == 0 {
			db.renewCopy()
		}
	}
	return nil
}

// fail records the first failure and calls OnFailed.
func (db *DB) fail(err error) {
	db.failed = fmt.Errorf("raft log %s: %w", db.journal.path, err)
	db.waiting.Store(true)
	db.o.Logger.Error("raft log failed: nothing can be committed any more", "err", err)
	if db.o.OnFailed != nil {
		go db.o.OnFailed(db.failed)
	}
}

// waitRoom waits for space before a frame is written, so that a full disk is no failure. It returns false if Abort
// came first.
func (db *DB) waitRoom(payload int) bool {
	for {
		err := db.journal.room(payload)
		if err == nil {
			db.waiting.Store(false)
			return true
		}
		if !db.waiting.Swap(true) {
			db.o.Logger.Error("raft log: no space, metadata changes wait", "err", err)
		}
		select {
		case <-db.abort:
			return false
		case <-time.After(db.o.fullRetry): // waits for an operator
		}
	}
}

func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// appendDeferred appends the records of changes that are only in memory, except for replicas in but.
func (db *DB) appendDeferred(b []byte, but map[nodeID]bool) []byte {
	db.mu.RLock()
	defer db.mu.RUnlock()
	for _, id := range db.state.sortedIDs() {
		if !db.deferred[id] {
			continue
		}
		n := db.state.nodes[id]
		if !but[id] && !pb.IsEmptyState(n.state) {
			b = appendMessage(b, recordState, id, nil, &n.state)
		}
		if n.removedTo > 0 {
			b = appendRecord(b, recordRemovedTo, id, binary.AppendUvarint(nil, n.removedTo))
		}
	}
	return b
}

// armMark schedules a flush of the last frame's mark, unless another frame flushes it first.
func (db *DB) armMark() {
	if db.o.MarkDelay < 0 {
		return
	}
	if db.timer == nil {
		db.timer = time.AfterFunc(db.o.MarkDelay, db.flushMark)
		return
	}
	db.timer.Reset(db.o.MarkDelay)
}

func (db *DB) flushMark() {
	db.write.Lock()
	defer db.write.Unlock()
	if db.closed || db.failed != nil || db.marked == db.journal.synced {
		return
	}
	if err := db.journal.file.Fdatasync(); err != nil {
		db.fail(err)
		return
	}
	db.marked = db.journal.synced
}

// rewriteIfLarge replaces a journal of mostly removed records. write must be held.
func (db *DB) rewriteIfLarge() {
	if db.closed || db.failed != nil || db.journal.pos < max(db.o.RewriteBytes, 2*db.live) {
		return
	}
	if err := db.rewrite(); err != nil && db.failed == nil {
		// The old file is still valid. Most likely the disk is full.
		db.o.Logger.Warn("raft log: rewrite failed, keeping the old journal", "err", err)
		db.live = db.journal.pos
	}
}

// Purge rewrites the journal and its copy if they have removed entries, so that no file has them any more.
func (db *DB) Purge() error {
	db.write.Lock()
	defer db.write.Unlock()
	switch {
	case db.closed:
		return ErrClosed
	case db.failed != nil || !db.state.dropped:
		return db.failed
	}
	if err := db.rewrite(); err != nil || !db.state.dropped {
		return err
	}
	return errors.New("raft log: the copy of the journal could not be rewritten")
}

// rewrite replaces the journal and its copy by files that have only the state. write must be held.
func (db *DB) rewrite() error {
	old, oldCopy := db.journal, db.second
	h := db.o.newHeader(old.header.generation+1, old.nextSeq)
	db.mu.RLock()
	j, err := writeJournal(db.o.FS, old.path, h, db.state)
	db.mu.RUnlock()
	if _, lost := errors.AsType[*directoryError](err); lost {
		db.fail(err)
	}
	if err != nil {
		return err
	}
	_ = old.file.Close() // the file is unlinked and no longer needed
	clear(db.deferred)
	db.journal, db.live, db.marked = j, j.pos, j.synced
	db.size.Store(j.pos)
	db.renewCopy()
	db.mu.Lock()
	defer db.mu.Unlock()
	db.state.dropped = db.state.dropped && oldCopy != nil && db.second == oldCopy
	return nil
}

// RemovedTo returns the index up to which a replica has no entries.
func (db *DB) RemovedTo(shardID, replicaID uint64) uint64 {
	db.mu.RLock()
	defer db.mu.RUnlock()
	switch n := db.state.nodes[nodeID{shardID, replicaID}]; {
	case n == nil:
		return 0
	case len(n.entries) == 0:
		return n.snapshot.meta.Index
	default:
		return n.entries[0].Index - 1
	}
}

// LastIndex returns the index up to which a replica's log is durable, 0 if it is empty.
func (db *DB) LastIndex(shardID, replicaID uint64) uint64 {
	db.mu.RLock()
	defer db.mu.RUnlock()
	if n := db.state.nodes[nodeID{shardID, replicaID}]; n != nil {
		return max(n.lastIndex(), n.snapshot.meta.Index)
	}
	return 0
}

// SaveRaftState makes entries, votes and received snapshots durable. A change of the commit index alone waits for the
// next frame, because raft can determine that index again.
func (db *DB) SaveRaftState(updates []pb.Update, _ uint64) error {
	db.write.Lock()
	defer db.write.Unlock()
	var payload []byte
	touched := map[nodeID]bool{}
	for i := range updates {
		u := &updates[i]
		id := nodeID{u.ShardID, u.ReplicaID}
		old := db.nodeState(id)
		st := u.State
		if pb.IsEmptyState(st) {
			st = old
		}
		if len(u.EntriesToSave) == 0 && pb.IsEmptySnapshot(u.Snapshot) && st.Term == old.Term && st.Vote == old.Vote {
			db.deferState(id, st, old)
			continue
		}
		if !pb.IsEmptySnapshot(u.Snapshot) {
			if saved, newer := db.newerSnapshot(id, u.Snapshot); newer {
				payload = appendSnapshot(payload, recordInstalled, id, saved)
			}
		}
		for k := range u.EntriesToSave {
			payload = appendMessage(payload, recordEntry, id, nil, &u.EntriesToSave[k])
		}
		if !pb.IsEmptyState(st) {
			payload = appendMessage(payload, recordState, id, nil, &st)
		}
		touched[id] = true
	}
	if len(touched) == 0 {
		return nil
	}
	return db.commit(payload, touched)
}

func (db *DB) nodeState(id nodeID) pb.State {
	db.mu.RLock()
	defer db.mu.RUnlock()
	if n := db.state.nodes[id]; n != nil {
		return n.state
	}
	return pb.State{}
}

func (db *DB) deferState(id nodeID, st, old pb.State) {
	if st.Commit == old.Commit {
		return
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.state.node(id).state = st
	db.deferred[id] = true
}

// newerSnapshot reports whether s is newer than the recorded one, and returns s with its checksum.
func (db *DB) newerSnapshot(id nodeID, s pb.Snapshot) (savedSnapshot, bool) {
	db.mu.RLock()
	known := uint64(0)
	if n := db.state.nodes[id]; n != nil {
		known = n.snapshot.meta.Index
	}
	db.mu.RUnlock()
	saved := savedSnapshot{meta: s}
	if s.Index <= known {
		return saved, false
	}
	if db.o.SumFile != nil && !s.Dummy && !s.Witness && db.failed == nil {
		sum, err := db.o.SumFile(s)
		switch {
		case err == nil:
			if saved.sum = sum; db.o.OnSnapshot != nil {
				db.o.OnSnapshot(s, known)
			}
		case !db.aborted():
			db.fail(fmt.Errorf("checksum of snapshot %d: %w", s.Index, err))
		}
	}
	return saved, true
}

// SaveSnapshots records snapshots that this replica took. Its log stays as it is.
func (db *DB) SaveSnapshots(updates []pb.Update) error {
	db.write.Lock()
	defer db.write.Unlock()
	var payload []byte
	for i := range updates {
		u := &updates[i]
		id := nodeID{u.ShardID, u.ReplicaID}
		if pb.IsEmptySnapshot(u.Snapshot) {
			continue
		}
		if saved, newer := db.newerSnapshot(id, u.Snapshot); newer {
			payload = appendSnapshot(payload, recordSnapshot, id, saved)
		}
	}
	if len(payload) == 0 {
		return nil
	}
	if db.aborted() && db.failed == nil {
		db.failed = errAborted // the snapshot file may lack writes after Abort
	}
	return db.commit(payload, nil)
}

// GetSnapshot returns the newest snapshot's metadata, or an empty one.
func (db *DB) GetSnapshot(shardID, replicaID uint64) (pb.Snapshot, error) {
	s, _ := db.SnapshotWithSum(shardID, replicaID)
	return s, nil
}

// SnapshotWithSum is GetSnapshot with the checksum that the file had when it was recorded, which is zero if there is none.
func (db *DB) SnapshotWithSum(shardID, replicaID uint64) (pb.Snapshot, FileSum) {
	db.mu.RLock()
	defer db.mu.RUnlock()
	if n := db.state.nodes[nodeID{shardID, replicaID}]; n != nil {
		return n.snapshot.meta, n.snapshot.sum
	}
	return pb.Snapshot{}, FileSum{}
}

// VerifySnapshot compares the newest snapshot's file with the checksum from when it was recorded.
func (db *DB) VerifySnapshot(shardID, replicaID uint64) error {
	db.mu.RLock()
	n := db.state.nodes[nodeID{shardID, replicaID}]
	db.mu.RUnlock()
	if n == nil || db.o.SumFile == nil || n.snapshot.sum == (FileSum{}) {
		return nil
	}
	sum, err := db.o.SumFile(n.snapshot.meta)
	if err != nil {
		return &CorruptionError{File: n.snapshot.meta.Filepath, Reason: err.Error()}
	}
	if sum != n.snapshot.sum {
		return &CorruptionError{
			File: n.snapshot.meta.Filepath, Pos: 0,
			Reason: fmt.Sprintf("%d bytes with checksum %08x, was %d with %08x", sum.Size, sum.CRC, n.snapshot.sum.Size, n.snapshot.sum.CRC),
		}
	}
	return nil
}

// SaveBootstrapInfo is part of raftio.ILogDB.
func (db *DB) SaveBootstrapInfo(shardID, replicaID uint64, b pb.Bootstrap) error {
	db.write.Lock()
	defer db.write.Unlock()
	return db.commit(appendMessage(nil, recordBootstrap, nodeID{shardID, replicaID}, nil, &b), nil)
}

// GetBootstrapInfo is part of raftio.ILogDB.
func (db *DB) GetBootstrapInfo(shardID, replicaID uint64) (pb.Bootstrap, error) {
	db.mu.RLock()
	defer db.mu.RUnlock()
	n := db.state.nodes[nodeID{shardID, replicaID}]
	if n == nil || n.bootstrap == nil {
		return pb.Bootstrap{}, raftio.ErrNoBootstrapInfo
	}
	return *n.bootstrap, nil
}

// ListNodeInfo lists the replicas that were bootstrapped here.
func (db *DB) ListNodeInfo() ([]raftio.NodeInfo, error) {
	db.mu.RLock()
	defer db.mu.RUnlock()
	var out []raftio.NodeInfo
	for _, id := range db.state.sortedIDs() {
		if db.state.nodes[id].bootstrap != nil {
			out = append(out, raftio.NodeInfo{ShardID: id.shard, ReplicaID: id.replica})
		}
	}
	return out, nil
}

// IterateEntries appends the existing entries of [low, high) to ents, until their size exceeds maxSize; 0 means no
// limit.
func (db *DB) IterateEntries(ents []pb.Entry, size, shardID, replicaID, low, high, maxSize uint64) ([]pb.Entry, uint64, error) {
	if maxSize == 0 {
		maxSize = math.MaxUint64
	}
	db.mu.RLock()
	defer db.mu.RUnlock()
	n := db.state.nodes[nodeID{shardID, replicaID}]
	if n == nil {
		return ents, size, nil
	}
	for _, e := range n.entriesFrom(low, high) {
		size += uint64(e.SizeUpperLimit())
		ents = append(ents, e)
		if size > maxSize {
			break
		}
	}
	return ents, size, nil
}

// ReadRaftState returns the state and the range of entries after a snapshot.
func (db *DB) ReadRaftState(shardID, replicaID, snapshotIndex uint64) (raftio.RaftState, error) {
	db.mu.RLock()
	defer db.mu.RUnlock()
	n := db.state.nodes[nodeID{shardID, replicaID}]
	if n == nil || pb.IsEmptyState(n.state) {
		return raftio.RaftState{}, raftio.ErrNoSavedLog
	}
	rs := raftio.RaftState{State: n.state, FirstIndex: snapshotIndex + 1}
	// A snapshot has committed entries only, and may be durable before the commit index is.
	rs.State.Commit = max(rs.State.Commit, snapshotIndex)
	if last := n.lastIndex(); len(n.entries) > 0 && last > snapshotIndex {
		if first := n.entries[0].Index; first > snapshotIndex+1 {
			return raftio.RaftState{}, &CorruptionError{
				File: journalName, Reason: fmt.Sprintf("entries begin at %d, the snapshot ends at %d", first, snapshotIndex),
			}
		}
		rs.EntryCount = last - snapshotIndex
	}
	return rs, nil
}

// RemoveEntriesTo removes entries that a snapshot covers. The removal is not flushed, because finding them after a
// restart does no harm.
func (db *DB) RemoveEntriesTo(shardID, replicaID, index uint64) error {
	db.write.Lock()
	defer db.write.Unlock()
	id := nodeID{shardID, replicaID}
	db.mu.Lock()
	db.state.removeTo(db.state.node(id), index)
	db.deferred[id] = true
	db.mu.Unlock()
	return nil
}

// CompactEntriesTo returns the space of removed entries.
func (db *DB) CompactEntriesTo(_, _, _ uint64) (<-chan struct{}, error) {
	db.write.Lock()
	defer db.write.Unlock()
	db.rewriteIfLarge()
	done := make(chan struct{}, 1)
	done <- struct{}{}
	return done, nil
}

// RemoveNodeData removes everything about a replica.
func (db *DB) RemoveNodeData(shardID, replicaID uint64) error {
	db.write.Lock()
	defer db.write.Unlock()
	id := nodeID{shardID, replicaID}
	delete(db.deferred, id)
	return db.commit(appendRecord(nil, recordRemoved, id, nil), nil)
}

// ImportSnapshot replaces everything about a replica by a snapshot.
func (db *DB) ImportSnapshot(s pb.Snapshot, replicaID uint64) error {
	db.write.Lock()
	defer db.write.Unlock()
	id := nodeID{s.ShardID, replicaID}
	saved := savedSnapshot{meta: s}
	delete(db.deferred, id)
	payload := appendRecord(nil, recordRemoved, id, nil)
	payload = appendMessage(payload, recordBootstrap, id, nil, &pb.Bootstrap{Join: true, Type: s.Type})
	payload = appendMessage(payload, recordState, id, nil, &pb.State{Term: s.Term, Commit: s.Index})
	payload = appendSnapshot(payload, recordInstalled, id, saved)
	return db.commit(payload, nil)
}

// Report logs an error that no caller can handle.
func (db *DB) Report(what string, err error) { db.o.Logger.Warn(what, "err", err) }
