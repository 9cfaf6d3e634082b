package checkpoint

import (
	"io"
	"os"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/renew"
	"millrace/internal/disabledrules"
)

// longAgo is a time, in unix milliseconds, before that of any entry.
const longAgo = 1

// Load opens the newest checkpoint of the shard, or its copy, and makes what it has read durable. It returns the newest entry of every
// log and the newest frame head. If there is no checkpoint, the first Rewrite makes one.
func (c *File) Load() (map[uint64][]byte, format.FrameHead, error) {
	names, err := c.o.FS.ReadDir(c.o.dir())
	if err != nil {
		return nil, format.FrameHead{}, err
	}
	newest := uint64(0)
	for _, name := range names {
		if n, ok := format.CheckpointNumber(name); ok {
			newest = max(newest, n)
		}
	}
	pair, err := format.CompareCheckpoints(c.o.FS, c.o.DataDir, c.o.Meta, c.o.Shard, newest)
	if err != nil {
		return nil, format.FrameHead{}, err
	}
	path := c.o.path(format.CheckpointName(newest))
	if pair.UseCopy {
		newest, path = pair.Copy.Number, pair.Copy.Path
		c.o.Warn("%s is damaged or missing, and is restored from its copy %s", pair.Original.Path, path)
	}
	if newest == 0 && format.NewestRetired(c.o.FS, c.o.dir()).FirstLSN != 0 {
		return nil, format.FrameHead{}, &format.CorruptionError{File: c.o.dir(), Pos: -1, Reason: "the checkpoint is lost, and the WAL no longer has what it covered"}
	}
	if newest == 0 {
		return nil, format.FrameHead{ReplayLSN: 1}, nil // recovery makes it, unless the WAL shows that one is lost
	}
	c.number = newest
	c.name = format.CheckpointName(newest)
	if c.f, err = c.o.FS.OpenFile(path, os.O_RDWR, 0); err != nil {
		return nil, format.FrameHead{}, err
	}
	entries, head, err := c.load(path)
	if err != nil || disabledrules.NoRecoveryFlush {
		return entries, head, err
	}
	// What was read must survive a later power cut. A flush is not enough: after one that failed in an earlier process,
	// Linux shows the bytes but never writes them.
	if err = c.Rewrite(); err == nil {
		c.removeOld(names, newest)
	}
	if !disk.NoSpace(err) {
		return entries, head, err
	}
	c.supersededAt = longAgo
	c.base = -1 // no frame may follow in the copy; the next round tries again
	if !pair.UseCopy {
		if err := c.dropCopy(err); err != nil { // it may lack the last frame
			return nil, head, err
		}
	}
	if err := renew.Range(c.f, c.newest, c.size); err != nil || pair.UseCopy { // all frames before the last were flushed
		return entries, head, err
	}
	if err := c.cutTornFrame(); err != nil {
		return entries, head, err
	}
	c.base = c.size
	return entries, head, c.o.SyncDir(c.o.dir()) // a killed process may not have flushed the name
}

// removeOld deletes the checkpoints below a number, which crashes have left. Their tail blocks may have deleted records.
func (c *File) removeOld(names []string, below uint64) {
	for _, name := range names {
		if n, ok := format.CheckpointNumber(name); ok && n < below {
			if err := c.o.FS.Remove(c.o.path(name)); err != nil {
				c.o.Warn("%v", err)
			}
		}
	}
}

// load reads all frames.
func (c *File) load(path string) (map[uint64][]byte, format.FrameHead, error) {
	f := &format.Readable{F: c.f}
	damaged := func(pos int64, reason string) error {
		return &format.CorruptionError{File: path, Pos: pos, Reason: reason}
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
	case head.DirectoryID != c.o.Meta.DirectoryID || head.Shard != uint32(c.o.Shard) || head.Number != c.number:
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
	c.o.OnLoad(size)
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
	if late, err := c.o.WALBeginsAfter(last.ReplayLSN); err != nil {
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
