package engine

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"

	"millrace/engine/disabledrules"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/window"
)

// checkpointFile is a shard's checkpoint: base frames with the entries of all logs, and frames with newer entries of
// some. When the newer ones outgrow the base, a file with the next number replaces it. Not safe for concurrent use.
type checkpointFile struct {
	s      *Shard
	f      disk.File
	second disk.File // its copy; nil while the disk has no room for one
	name   string
	number uint64
	size   int64
	base   int64 // size when the file was made; -1: the file must be replaced
	newest int64 // where the last frame begins that load has read
	seq    uint64

	features uint64 // bits that its head names; its entries may use no others

	supersededAt int64 // when an entry of this file first got a successor, unix milliseconds; 0: none has

	replayLSN uint64
	floor     uint64 // LSNFloor of the newest frame
	// least is the newest frame head of earlier processes. No frame goes below its values. Otherwise the one that is written
	// at the start, before the WAL is read, could let LSNs and log ids be given out again.
	least format.FrameHead
	at    map[uint64]entryPlace // by log id
}

// entryPlace is where a log's newest entry is.
type entryPlace struct {
	pos     int64
	length  uint32 // with its own length field
	sum     uint32 // see entrySum
	dropped bool
	dropLSN uint64
}

func (c *checkpointFile) close() {
	c.closeCopy()
	if c.f != nil {
		_ = c.f.Close()
		c.f = nil
	}
}

// frame builds a frame around encoded entries.
func (c *checkpointFile) frame(entries []byte, count int, replayLSN uint64) []byte {
	s := c.s
	s.mu.Lock()
	h := format.FrameHead{
		Seq:        c.seq + 1,
		ReplayLSN:  replayLSN,
		NextLogID:  max(s.e.nextLogID.Load(), c.least.NextLogID),
		LSNFloor:   max(s.durableLSN.Load(), c.least.LSNFloor),
		Generation: max(s.wal.generation, c.least.Generation),
		Length:     uint32(len(entries)),
		Count:      uint32(count),
	}
	s.mu.Unlock()
	c.floor = h.LSNFloor
	b := make([]byte, format.FrameHeadBytes, format.FrameHeadBytes+len(entries))
	b = append(b, entries...)
	h.Put(b)
	return b
}

// allow replaces the file if its head does not have the feature bits that the next entries need.
func (c *checkpointFile) allow(features uint64) error {
	if c.features|features == c.features {
		return nil
	}
	return c.rewriteWith(c.features | features)
}

// append adds a frame and makes it durable. entries are encoded log entries; places and ids describe them.
func (c *checkpointFile) append(entries []byte, places []entryPlace, ids []uint64, replayLSN uint64) error {
	if c.f == nil {
		return errors.New("engine: checkpoint file is gone")
	}
	b := c.frame(entries, len(ids), replayLSN)
	c.s.e.o.onWindow(window.Checkpoint)
	defer c.s.e.o.onWindow(window.Idle)
	if _, err := c.f.WriteAt(b, c.size); err != nil {
		return c.broken(err)
	}
	if err := c.f.Fdatasync(); err != nil {
		return c.broken(err)
	}
	if err := c.s.e.checkLinked(c.f); err != nil {
		return err
	}
	if err := c.appendToCopy(b); err != nil {
		return err
	}
	for i, id := range ids {
		if _, had := c.at[id]; had && c.supersededAt == 0 {
			c.supersededAt = c.s.e.now().UnixMilli()
		}
		p := places[i]
		p.sum = entrySum(entries[p.pos:][4:p.length])
		p.pos += c.size + format.FrameHeadBytes
		c.at[id] = p
	}
	c.size += int64(len(b))
	c.seq++
	c.replayLSN = replayLSN
	c.s.stats.checkpointBytes.Add(uint64(len(b)))
	return nil
}

// broken handles a failed frame. On a full disk a torn frame stays at the end of the file, so the next checkpoint
// begins a new one. Any other error is final.
func (c *checkpointFile) broken(err error) error {
	if disk.NoSpace(err) {
		c.base = -1
	}
	return err
}

// outgrown reports whether the file should be replaced by one without old entries.
func (c *checkpointFile) outgrown() bool {
	return c.base < 0 || c.size > 2*c.base+4<<20
}

// rewrite makes the next file from the newest entries and replaces this one.
func (c *checkpointFile) rewrite() error {
	return borrowSpare(&c.s.e.o, func() error { return c.rewriteWith(c.features) })
}

func (c *checkpointFile) rewriteWith(features uint64) error {
	c.s.e.o.onWindow(window.Checkpoint)
	defer c.s.e.o.onWindow(window.Idle)
	next := &checkpointFile{s: c.s, number: c.number + 1, at: make(map[uint64]entryPlace), features: features, replayLSN: c.replayLSN, least: c.least}
	next.name = format.CheckpointName(next.number)
	temp := c.s.path(next.name) + disk.TempSuffix
	f, err := c.s.e.fs.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	next.f = f
	if err := next.fill(c); err != nil {
		_ = f.Close()
		_ = c.s.e.fs.Remove(temp)
		return err
	}
	if err := c.s.e.fs.Rename(temp, c.s.path(next.name)); err != nil {
		_ = f.Close()
		return err
	}
	if err := c.s.e.syncDir(c.s.dir); err != nil {
		_ = f.Close()
		return err
	}
	old := *c
	*c = *next
	if old.f != nil {
		old.close()
		// The new file is durable under its name. If the old one stays, its lower number makes it ignored.
		if err := c.s.e.fs.Remove(c.s.path(old.name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return c.writeCopy()
}

// needed returns the logs whose entries must be kept, in order. The entry of a dropped log is what allows to delete its
// folder, so it may go only when the folder is gone and no record of the log can be replayed.
func (c *checkpointFile) needed() ([]uint64, error) {
	ids := make([]uint64, 0, len(c.at))
	var folders map[uint64]bool
	for _, id := range slices.Sorted(maps.Keys(c.at)) {
		if p := c.at[id]; p.dropped && p.dropLSN < c.replayLSN {
			if folders == nil {
				var err error
				if folders, err = c.s.e.foldersLeft(); err != nil {
					return nil, err
				}
				c.s.e.o.onWindow(window.Checkpoint)
			}
			if !folders[id] {
				continue
			}
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// fill writes head and base frames into a new file and flushes it.
func (c *checkpointFile) fill(old *checkpointFile) error {
	head := format.CheckpointHead{Features: c.features, DirectoryID: c.s.e.meta.DirectoryID, Shard: uint32(c.s.id), Number: c.number}
	if _, err := c.f.WriteAt(head.Encode(), 0); err != nil {
		return err
	}
	c.size = format.CheckpointHeadBytes
	ids, err := old.needed()
	if err != nil {
		return err
	}
	var entries []byte
	first := 0
	flush := func(end int) error {
		b := c.frame(entries, end-first, old.replayLSN)
		if _, err := c.f.WriteAt(b, c.size); err != nil {
			return err
		}
		c.size += int64(len(b))
		c.seq++
		first = end
		entries = entries[:0]
		return nil
	}
	for i, id := range ids {
		p := old.at[id]
		at := len(entries)
		entries = append(entries, make([]byte, p.length)...)
		if err := old.readEntry(entries[at:], p); err != nil {
			return err
		}
		binary.LittleEndian.PutUint32(entries[at:], p.length-4)
		p.pos = c.size + format.FrameHeadBytes + int64(at)
		c.at[id] = p
		if len(entries) >= c.s.e.o.frameBytes {
			if err := flush(i + 1); err != nil {
				return err
			}
		}
	}
	if err := flush(len(ids)); err != nil {
		return err
	}
	c.base = c.size
	return c.f.Fdatasync()
}

// loadCheckpoint opens the newest checkpoint of the shard, or makes the first one. It returns
// the newest entry of every log.
func (s *Shard) loadCheckpoint() (map[uint64][]byte, format.FrameHead, error) {
	names, err := s.e.fs.ReadDir(s.dir)
	if err != nil {
		return nil, format.FrameHead{}, err
	}
	newest := uint64(0)
	for _, name := range names {
		if n, ok := format.CheckpointNumber(name); ok {
			newest = max(newest, n)
		}
	}
	c := &checkpointFile{s: s, at: make(map[uint64]entryPlace), base: -1, replayLSN: 1}
	s.checkpointer.file = c
	pair, err := format.CompareCheckpoints(s.e.fs, s.e.o.Dir, &s.e.meta, s.id, newest)
	if err != nil {
		return nil, format.FrameHead{}, err
	}
	path := s.path(format.CheckpointName(newest))
	if pair.UseCopy {
		newest, path = pair.Copy.Number, pair.Copy.Path
		s.e.o.Warn("%s is damaged or missing, and is restored from its copy %s", pair.Original.Path, path)
	}
	if newest == 0 && format.NewestRetired(s.e.fs, s.dir).FirstLSN != 0 {
		return nil, format.FrameHead{}, &CorruptionError{File: s.dir, Pos: -1, Reason: "the checkpoint is lost, and the WAL no longer has what it covered"}
	}
	if newest == 0 {
		return nil, format.FrameHead{ReplayLSN: 1}, nil // recover makes it, unless the WAL shows that one is lost
	}
	c.number = newest
	c.name = format.CheckpointName(newest)
	if c.f, err = s.e.fs.OpenFile(path, os.O_RDWR, 0); err != nil {
		return nil, format.FrameHead{}, err
	}
	entries, head, err := c.load(path)
	if err != nil || disabledrules.NoRecoveryFlush {
		return entries, head, err
	}
	// What was read must survive a later power cut. A flush is not enough: after one that failed in an earlier process,
	// Linux shows the bytes but never writes them.
	if err = c.rewrite(); err == nil {
		s.removeOldCheckpoints(names, newest)
	}
	if !disk.NoSpace(err) {
		return entries, head, err
	}
	c.supersededAt = longAgo
	c.base = -1 // no frame may follow in this file; the next round tries again
	if !pair.UseCopy {
		if err := c.dropCopy(err); err != nil { // it may lack the last frame
			return nil, head, err
		}
	}
	return entries, head, renew(c.f, c.newest, c.size) // all frames before the last were flushed
}

// removeOldCheckpoints deletes the checkpoints below a number, which crashes have left. Their tail blocks may have deleted records.
func (s *Shard) removeOldCheckpoints(names []string, below uint64) {
	for _, name := range names {
		if n, ok := format.CheckpointNumber(name); ok && n < below {
			if err := s.e.fs.Remove(s.path(name)); err != nil {
				s.e.o.Warn("%v", err)
			}
		}
	}
}

// load reads all frames.
func (c *checkpointFile) load(path string) (map[uint64][]byte, format.FrameHead, error) {
	f := &format.Readable{F: c.f}
	damaged := func(pos int64, reason string) error {
		return &CorruptionError{File: path, Pos: pos, Reason: reason}
	}
	size, err := c.f.Size()
	if err != nil {
		return nil, format.FrameHead{}, err
	}
	b := make([]byte, format.CheckpointHeadBytes)
	if err := format.ReadFull(c.f, b, 0); err != nil {
		return nil, format.FrameHead{}, damaged(0, err.Error())
	}
	head, err := format.DecodeCheckpointHead(b)
	switch {
	case err != nil:
		return nil, format.FrameHead{}, damaged(0, err.Error())
	case head.DirectoryID != c.s.e.meta.DirectoryID || head.Shard != uint32(c.s.id) || head.Number != c.number:
		return nil, format.FrameHead{}, damaged(0, "checkpoint of another directory or shard")
	}
	c.features = head.Features
	entries := make(map[uint64][]byte)
	last := format.FrameHead{ReplayLSN: 1}
	based := false // a short frame ends the base frames
	c.size = format.CheckpointHeadBytes
	for c.size+format.FrameHeadBytes <= size {
		frame, h, err := format.ReadFrame(f, c.size, size)
		if err != nil {
			return nil, format.FrameHead{}, err
		}
		if frame == nil || h.Seq != c.seq+1 {
			break
		}
		list, err := format.SplitEntries(frame[format.FrameHeadBytes:], h.Count)
		if err != nil {
			return nil, format.FrameHead{}, damaged(c.size, err.Error())
		}
		pos := c.size + format.FrameHeadBytes
		for _, entry := range list {
			e, err := format.DecodeLogEntry(entry)
			if err != nil {
				return nil, format.FrameHead{}, damaged(pos, err.Error())
			}
			entries[e.LogID] = entry
			c.at[e.LogID] = entryPlace{pos: pos, length: uint32(len(entry) + 4), sum: entrySum(entry), dropped: e.Dropped, dropLSN: e.DropLSN}
			pos += int64(len(entry) + 4)
		}
		c.newest, c.size = c.size, pos
		c.seq++
		last, based = h, based || h.Length < format.FrameBytesTarget
	}
	c.replayLSN, c.least = last.ReplayLSN, last
	c.s.e.report.CheckpointBytes += size
	switch {
	case len(f.Bad) > 0:
		return nil, last, damaged(f.Bad[0], "the device cannot read the block")
	case !based:
		return nil, last, damaged(c.size, "no valid frame")
	case c.size == size:
		c.base = c.size
		return entries, last, nil
	}
	if behind, err := frameBehind(f, c.size, size, c.seq); err != nil {
		return nil, last, err
	} else if behind {
		return nil, last, damaged(c.size, "damaged frame, followed by valid ones")
	}
	if late, err := c.s.walBeginsAfter(last.ReplayLSN); err != nil {
		return nil, last, err
	} else if late {
		return nil, last, damaged(c.size, format.CheckpointCutReason)
	}
	c.base = -1 // new frames must not follow a torn one
	return entries, last, nil
}

// frameBehind reports whether a valid frame follows pos. Then the bytes there are a damaged frame that was flushed, not a torn one.
func frameBehind(f io.ReaderAt, pos, size int64, seq uint64) (bool, error) {
	for at := pos; ; {
		next, frame, h, err := format.NextFrame(f, at, size)
		if err != nil || frame == nil {
			return false, err
		}
		if h.Seq > seq {
			return true, nil
		}
		at = next + 1
	}
}
