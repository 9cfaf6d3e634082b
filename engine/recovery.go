package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/wal"
	"millrace/internal/disabledrules"
)

// recovery restores a shard. It reads the checkpoint, replays the WAL from the replay LSN and flushes everything that
// it trusted. It runs on one goroutine before anything else uses the shard.
type recovery struct {
	s       *Shard
	logs    map[uint64]*Log
	dropped map[uint64]uint64 // log id -> number of the newest record, of logs that the checkpoint calls dropped
	// suspects may have lost records in a gap, for the given reason. A record with the next sequence number clears a log.
	suspects map[uint64]string
	// holed are logs that miss a segment, with the reason. They still get the records of the WAL and are quarantined then.
	holed    map[uint64]string
	used     []*wal.File // in order of generation
	floor    uint64      // highest LSN known to have been flushed
	next     uint64      // LSN expected next
	reading  *wal.File   // the file that is being replayed
	orphans  map[orphan]bool
	met      map[*wal.File]bool // files in which this opening found damage
	replay   uint64             // LSN from which on the checkpoint does not cover everything
	maxLogID uint64
	// tail are the commits above floor, in order. No later commit declares them flushed, so they are written again.
	tail      []tailCommit
	tailBuf   []byte
	movers    []*mover // used when the ring is full
	parts     partBatch
	covered   map[uint64]uint64 // log id -> number of the newest record that the checkpoint has
	inPlace   inPlaceFiles
	kept      map[uint64]*keptFile // by number
	keptSizes []int64              // sizes of kept files that are known to be whole
	unpinned  *era                 // has those that no segment pins
	grown     bool                 // the ring has more slabs than it should, because the disk was full
}

// orphan is a log without its Create record that has records in a WAL file. Each is reported once.
type orphan struct {
	logID uint64
	file  *wal.File
}

// recover brings the shard to the state of its last durable commit (or a later one).
func (s *Shard) recover() error {
	e := s.e
	if err := disk.MkdirAllDurable(e.fs, s.dir, disk.DirPerm); err != nil {
		return err
	}
	if err := s.findWAL(); err != nil {
		return err
	}
	s.initWAL()
	entries, head, err := s.checkpointer.file.Load()
	if err != nil {
		return err
	}
	r := &recovery{
		s:        s,
		logs:     make(map[uint64]*Log),
		dropped:  make(map[uint64]uint64),
		suspects: make(map[uint64]string),
		holed:    make(map[uint64]string),
		orphans:  make(map[orphan]bool),
		covered:  make(map[uint64]uint64),
		met:      make(map[*wal.File]bool),
		floor:    head.LSNFloor,
		next:     head.ReplayLSN,
		replay:   head.ReplayLSN,
		maxLogID: head.NextLogID,
	}
	r.inPlace = inPlaceFiles{r: r, logs: make(map[uint64]map[uint64]*segments.Segment), open: make(map[*segments.Segment]disk.File)}
	defer r.inPlace.close()
	s.wal.SkipGenerations(head.Generation)
	if err := r.loadLogs(entries); err != nil {
		return err
	}
	if err := r.loadKept(); err != nil {
		return err
	}
	if err := r.verifyFiles(); err != nil {
		return err
	}
	for id, l := range r.logs {
		if l.quarantine != "" {
			r.covered[id] = math.MaxUint64 // no record is applied, and what it points to may be missing
		}
	}
	if err := r.readWAL(); err != nil {
		for _, w := range r.used {
			_ = w.Disk().Close() // no list of the shard has them yet
		}
		return err
	}
	if err := e.noteDamage(); err != nil {
		return err
	}
	if c := s.checkpointer.file; !c.Exists() {
		if err := c.Rewrite(); err != nil {
			return err
		}
	}
	if err := r.finish(); err != nil {
		return err
	}
	return r.rewriteTail()
}

// readWAL opens the WAL and replays it. Afterwards everything that was read is durable.
func (r *recovery) readWAL() error {
	if err := r.openFiles(); err != nil {
		return err
	}
	if !r.s.checkpointer.file.Exists() && len(r.used) > 0 && !slices.ContainsFunc(r.used, func(w *wal.File) bool { return w.FirstLSN() == 1 }) {
		// Going on would serve its logs as empty ones.
		return &CorruptionError{File: r.s.dir, Pos: -1, Reason: fmt.Sprintf("the checkpoint is lost, and the WAL begins only with commit %d", r.used[0].FirstLSN())}
	}
	if err := r.replayAll(); err != nil {
		return err
	}
	r.endParts()
	r.quarantineSuspects()
	if err := r.holdSkipped(); err != nil {
		return err
	}
	if err := r.flush(); err != nil {
		return err
	}
	return r.keepDamaged()
}

// loadLogs makes the logs that the checkpoint has.
func (r *recovery) loadLogs(entries map[uint64][]byte) error {
	ids := make([]uint64, 0, len(entries))
	for id := range entries {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		c, err := format.DecodeLogEntry(entries[id])
		if err != nil {
			return fmt.Errorf("engine: checkpoint entry of log %d: %w", id, err)
		}
		r.maxLogID = max(r.maxLogID, id)
		if c.Dropped {
			r.dropped[id] = c.Seq
			continue
		}
		if err := r.adopt(c); err != nil {
			return err
		}
	}
	return nil
}

// adopt makes a log from its checkpoint entry: head and stable state are the same.
func (r *recovery) adopt(c *format.LogEntry) error {
	l := newLog(r.s.e, r.s, c.LogID, format.CreatePayload{TopicID: c.TopicID, Partition: c.Partition, Topic: c.Topic})
	if err := l.stable.Restore(c); err != nil {
		return err
	}
	if p := l.stable.Producers; p != nil {
		l.mu.Lock() // other directories may evict producers from now on
		l.producers = p.Clone()
		l.fitProducers()
		l.noteTransactions()
		l.mu.Unlock()
		l.fitStableProducers()
	}
	l.seq = c.Seq
	r.covered[c.LogID] = c.Seq
	l.end = c.End
	l.epochs = c.Epochs.Clone()
	l.aborted = c.Aborted.Clone()
	l.quarantine = c.Quarantine
	l.logStart.Store(c.Start)
	l.tier.start.Store(c.Local)
	l.tier.startRun.Store(c.Run)
	l.highWater.Store(c.HW)
	l.adoptedHW = c.HW
	l.leaderEpoch.Store(c.Epoch)
	r.register(l)
	return nil
}

func (r *recovery) register(l *Log) {
	r.logs[l.id] = l
	r.maxLogID = max(r.maxLogID, l.id)
	e := r.s.e
	e.mu.Lock()
	e.byID[l.id] = l
	// The WAL may still have a log that was dropped before the partition got the one in the checkpoint.
	if k := (logKey{l.topicID, l.partition}); e.logs[k] == nil || e.logs[k].id < l.id {
		e.logs[k] = l
	}
	e.mu.Unlock()
}

// flush makes durable what was read. Data that a killed process had written could otherwise be served now and vanish in
// a power cut.
func (r *recovery) flush() error {
	if disabledrules.NoRecoveryFlush {
		return nil
	}
	for _, w := range r.used {
		if err := w.Disk().Fdatasync(); err != nil {
			return err
		}
	}
	return r.s.e.syncDir(r.s.walDir) // a killed process may have made a file without flushing its name, and commits will go there
}

// finish sets the ends and sorts the WAL files. The next commit begins a new file, because nothing may follow a torn commit.
func (r *recovery) finish() error {
	s := r.s
	e := s.e
	for _, w := range r.used {
		// A file with a part of the tail ends at or above the replay LSN: it is kept until the tail is in other files.
		s.wal.Adopt(w, r.replay)
	}
	if err := s.removeSmallFiles(); err != nil {
		return err
	}
	if len(s.wal.Free()) < wal.FilesReady {
		size := min(e.o.WALFileBytes, int64(4*s.ring.SlabBytes()))
		for len(s.wal.Free()) < wal.FilesReady {
			w, err := s.walFolder.Create(size)
			if err != nil {
				if disk.NoSpace(err) && len(s.wal.Free()) > 0 {
					break
				}
				return err
			}
			s.wal.AddFree(w)
		}
	}
	if err := r.makeTailRoom(); err != nil {
		return err
	}
	if len(r.tail) > 0 {
		for _, w := range r.used {
			w.EndAt(min(w.LastLSN(), r.tail[0].head.LSN-1))
		}
	}
	s.ring.EndReplay()
	s.durableLSN.Store(s.commits.nextLSN - 1)
	s.markedLSN.Store(r.floor)
	if e.nextLogID.Load() < r.maxLogID {
		e.nextLogID.Store(r.maxLogID)
	}
	for _, l := range e.logsOf(s) {
		for _, v := range []interface{ Store(int64) }{&l.appendedEnd, &l.durableEnd, &l.ackEnd} {
			v.Store(l.end)
		}
		l.durableFrom.Store(l.logStart.Load())
		if l.quarantine != "" && !l.dropped {
			e.report.Quarantined = append(e.report.Quarantined, QuarantinedLog{
				LogID: l.id, Topic: l.topic, TopicID: l.topicID, Partition: l.partition, Offset: l.end, Reason: l.quarantine,
			})
		}
	}
	return nil
}

// isMissing reports that a file is not there.
func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
