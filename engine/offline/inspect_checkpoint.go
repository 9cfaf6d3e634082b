package offline

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"millrace/engine/format"
)

// inspectedCheckpoint is a checkpoint file with all its intact frames, including those after a damaged one.
type inspectedCheckpoint struct {
	name    string
	path    string
	number  uint64
	size    int64
	head    format.CheckpointHead
	headErr error
	frames  []inspectedFrame
	end     int64 // end of the last frame before any damage
	// broken is the position of a damaged frame that intact ones follow, 0 if there is none.
	broken int64

	pair       format.CheckpointPair // with UseCopy, path is that of the copy
	unreadable []int64
	retired    format.WALFileHeader // see format.NewestRetired
	rebuilt    [][]byte             // as in inspector
}

// inspectedFrame is a frame with a valid checksum.
type inspectedFrame struct {
	pos     int64
	head    format.FrameHead
	entries []inspectedEntry
	problem string // why the entries cannot be split
	after   bool   // the frame follows damage
}

// inspectedEntry is one log's state.
type inspectedEntry struct {
	pos int64
	raw []byte // without the length
	log *format.LogEntry
	err error
}

// newestCheckpoint returns the number of the newest checkpoint, 0 if there is none.
func (x *inspector) newestCheckpoint(shard int) (uint64, error) {
	names, err := x.fs.ReadDir(x.path(format.ShardDir(shard)))
	if err != nil {
		return 0, fmt.Errorf("engine: %w", err)
	}
	newest := uint64(0)
	for _, name := range names {
		if n, ok := format.CheckpointNumber(name); ok {
			newest = max(newest, n)
		}
	}
	return newest, nil
}

// readCheckpoint reads the newest checkpoint of a shard, nil when there is none.
func (x *inspector) readCheckpoint(shard int) (*inspectedCheckpoint, error) {
	number, err := x.newestCheckpoint(shard)
	if err != nil {
		return nil, err
	}
	c := x.emptyCheckpoint(shard, number)
	if c.pair, err = format.CompareCheckpoints(x.fs, x.dir, &x.meta, shard, number); err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	if c.pair.UseCopy {
		c.number, c.name, c.path = c.pair.Copy.Number, format.CheckpointCopyName(shard), c.pair.Copy.Path
	}
	if c.number == 0 {
		return nil, nil
	}
	f, err := x.fs.OpenFile(c.path, os.O_RDONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	defer func() { _ = f.Close() }()
	if c.size, err = f.Size(); err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	b := make([]byte, min(c.size, format.CheckpointHeadBytes))
	readable := &format.Readable{F: f}
	if err := format.ReadFull(readable, b, 0); err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	if c.head, c.headErr = format.DecodeCheckpointHead(b); c.headErr == nil &&
		(c.head.DirectoryID != x.meta.DirectoryID || c.head.Shard != uint32(shard) || c.head.Number != c.number) {
		c.headErr = errors.New("checkpoint of another directory or shard")
	}
	err = c.readFrames(readable)
	c.unreadable = readable.Bad
	return c, err
}

// emptyCheckpoint returns a checkpoint of which nothing is read yet. Number 0 stands for a missing one.
func (x *inspector) emptyCheckpoint(shard int, number uint64) *inspectedCheckpoint {
	name, dir := format.CheckpointName(number), x.path(format.ShardDir(shard))
	return &inspectedCheckpoint{name: name, number: number, path: filepath.Join(dir, name), rebuilt: x.rebuilt[shard], retired: format.NewestRetired(x.fs, dir)}
}

// readFrames reads the frames in order, then searches for more after the first bad one.
func (c *inspectedCheckpoint) readFrames(f io.ReaderAt) error {
	pos, seq := int64(format.CheckpointHeadBytes), uint64(1)
	for {
		b, h, err := format.ReadFrame(f, pos, c.size)
		if err != nil {
			return fmt.Errorf("engine: %w", err)
		}
		if b == nil || h.Seq != seq {
			break
		}
		c.frames = append(c.frames, inspectFrame(pos, h, b))
		pos += int64(len(b))
		seq++
	}
	c.end = pos
	for at := pos; at < c.size; {
		next, b, h, err := format.NextFrame(f, at, c.size)
		if err != nil {
			return err
		}
		if b == nil {
			break
		}
		if h.Seq < seq {
			at = next + 1
			continue
		}
		if c.broken == 0 {
			c.broken = pos
		}
		fr := inspectFrame(next, h, b)
		fr.after = true
		c.frames = append(c.frames, fr)
		at = next + int64(len(b))
		seq = h.Seq + 1
	}
	return nil
}

// inspectFrame decodes the entries of the frame b at pos.
func inspectFrame(pos int64, h format.FrameHead, b []byte) inspectedFrame {
	fr := inspectedFrame{pos: pos, head: h}
	list, err := format.SplitEntries(b[format.FrameHeadBytes:], h.Count)
	if err != nil {
		fr.problem = err.Error()
		return fr
	}
	at := pos + format.FrameHeadBytes
	for _, raw := range list {
		e := inspectedEntry{pos: at, raw: raw}
		e.log, e.err = format.DecodeLogEntry(raw)
		fr.entries = append(fr.entries, e)
		at += int64(len(raw) + 4)
	}
	return fr
}

// last returns the head of the last frame before any damage, and whether the base frames are complete: a short one ends them.
func (c *inspectedCheckpoint) last() (format.FrameHead, bool) {
	var h format.FrameHead
	ok := false
	for i := range c.frames {
		if !c.frames[i].after {
			h, ok = c.frames[i].head, ok || c.frames[i].head.Length < format.FrameBytesTarget
		}
	}
	return h, ok
}

// newest returns the newest readable entry of each log, by log id.
func (c *inspectedCheckpoint) newest() map[uint64]*inspectedEntry {
	m := make(map[uint64]*inspectedEntry)
	for i := range c.frames {
		for j := range c.frames[i].entries {
			if e := &c.frames[i].entries[j]; e.err == nil {
				m[e.log.LogID] = e
			}
		}
	}
	for _, raw := range c.rebuilt {
		e, err := format.DecodeLogEntry(raw)
		if err != nil {
			panic("BUG: a rebuilt entry cannot be read: " + err.Error())
		}
		m[e.LogID] = &inspectedEntry{pos: -1, raw: raw, log: e}
	}
	return m
}
