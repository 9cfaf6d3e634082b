package checkpoint

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
)

// File is a shard's checkpoint: base frames with the entries of all logs, and frames with newer entries of
// some. When the newer ones outgrow the base, a file with the next number replaces it. Not safe for concurrent use.
type File struct {
	o      *Options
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

// New returns the checkpoint of a shard. It does not touch the disk before Load.
func New(o Options) *File {
	return &File{o: &o, at: make(map[uint64]entryPlace), base: -1, replayLSN: 1}
}

// Exists reports whether Load has found a file, or Rewrite has made one.
func (c *File) Exists() bool { return c.number != 0 }

// Path returns the path of the original. Each Rewrite changes it.
func (c *File) Path() string { return c.o.path(c.name) }

// ReplayLSN returns the LSN below which durable entries cover all records.
func (c *File) ReplayLSN() uint64 { return c.replayLSN }

// Floor returns the LSN that the newest durable frame declares flushed.
func (c *File) Floor() uint64 { return max(c.floor, c.least.LSNFloor) }

// SupersededAt returns since when the file has an entry that a Rewrite would leave out for a newer one, in unix milliseconds, or 0.
func (c *File) SupersededAt() int64 { return c.supersededAt }

// Lookup reports whether the newest entry of a log says that it is dropped. ok is false if the log has none.
func (c *File) Lookup(logID uint64) (dropped, ok bool) {
	p, ok := c.at[logID]
	return p.dropped, ok
}

// Close closes both files. It may be called without Load, and after a failed one.
func (c *File) Close() {
	c.closeCopy()
	if c.f != nil {
		_ = c.f.Close()
		c.f = nil
	}
}

// frame builds a frame around encoded entries.
func (c *File) frame(entries []byte, count int, replayLSN uint64, now Counters) []byte {
	h := format.FrameHead{
		Seq:        c.seq + 1,
		ReplayLSN:  replayLSN,
		NextLogID:  max(now.NextLogID, c.least.NextLogID),
		LSNFloor:   max(now.DurableLSN, c.least.LSNFloor),
		Generation: max(now.Generation, c.least.Generation),
		Length:     uint32(len(entries)),
		Count:      uint32(count),
	}
	b := make([]byte, format.FrameHeadBytes, format.FrameHeadBytes+len(entries))
	b = append(b, entries...)
	h.Put(b)
	return b
}

// allow replaces the file if its head does not have the feature bits that the next entries need.
func (c *File) allow(features uint64) error {
	if c.features|features == c.features {
		return nil
	}
	return c.rewriteWith(c.features | features)
}

// Append makes the entries of a frame durable. They replace the earlier ones of their logs.
func (c *File) Append(f *Frame) error {
	if err := c.allow(f.features); err != nil {
		return err
	}
	return c.append(f, c.replayLSN, c.o.Counters())
}

// Advance makes a frame without entries durable, which has the present Counters. The entries must cover all records below replayLSN.
func (c *File) Advance(replayLSN uint64) error { return c.append(&Frame{}, replayLSN, c.o.Counters()) }

// Declare makes a frame without entries durable, which declares the commits up to lsn flushed. The caller leaves out the Marks behind the
// last record, so that their loss is no damage.
func (c *File) Declare(lsn uint64) error {
	now := c.o.Counters()
	now.DurableLSN = max(lsn, c.floor)
	return c.append(&Frame{}, c.replayLSN, now)
}

// append adds a frame and makes it durable.
func (c *File) append(f *Frame, replayLSN uint64, now Counters) error {
	if c.f == nil {
		return errors.New("engine: checkpoint file is gone")
	}
	b := c.frame(f.entries, len(f.ids), replayLSN, now)
	c.o.OnWindow(window.Checkpoint)
	defer c.o.OnWindow(window.Idle)
	if _, err := c.f.WriteAt(b, c.size); err != nil {
		if disk.NoSpace(err) && c.cutTornFrame() == nil {
			return err
		}
		return c.broken(err)
	}
	if err := c.f.Fdatasync(); err != nil {
		return c.broken(err)
	}
	if err := c.o.CheckLinked(c.f); err != nil {
		return err
	}
	if err := c.appendToCopy(b); err != nil {
		return err
	}
	for i, id := range f.ids {
		if _, had := c.at[id]; had && c.supersededAt == 0 {
			c.supersededAt = c.o.Now().UnixMilli()
		}
		p := f.places[i]
		p.sum = entrySum(f.entries[p.pos:][4:p.length])
		p.pos += c.size + format.FrameHeadBytes
		c.at[id] = p
	}
	c.size += int64(len(b))
	c.seq++
	c.replayLSN, c.floor = replayLSN, now.DurableLSN
	c.o.Written.Add(uint64(len(b)))
	return nil
}

// cutTornFrame durably ends the file behind its last whole frame, so that another one may follow. A full disk may have room for that frame,
// and none for a new file.
func (c *File) cutTornFrame() error {
	if err := c.f.Truncate(c.size); err != nil {
		return err
	}
	return c.f.Fdatasync()
}

// broken handles a failed frame that stays at the end of the file. On a full disk the next checkpoint begins a new one. Any other error is final.
func (c *File) broken(err error) error {
	if disk.NoSpace(err) {
		c.base = -1
	}
	return err
}

// outgrown reports whether the file should be replaced by one without old entries.
func (c *File) outgrown() bool { return c.size > 2*c.base+4<<20 }

// Rewrite makes the next file from the newest entries and replaces this one.
func (c *File) Rewrite() error {
	return c.o.BorrowSpare(func() error { return c.rewriteWith(c.features) })
}

func (c *File) rewriteWith(features uint64) error {
	c.o.OnWindow(window.Checkpoint)
	defer c.o.OnWindow(window.Idle)
	next := &File{o: c.o, number: c.number + 1, at: make(map[uint64]entryPlace), features: features, replayLSN: c.replayLSN, least: c.least}
	next.name = format.CheckpointName(next.number)
	temp := c.o.path(next.name) + disk.TempSuffix
	f, err := c.o.FS.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	next.f = f
	if err := next.fill(c); err != nil {
		_ = f.Close()
		_ = c.o.FS.Remove(temp)
		return err
	}
	if err := c.o.FS.Rename(temp, c.o.path(next.name)); err != nil {
		_ = f.Close()
		return err
	}
	if err := c.o.SyncDir(c.o.dir()); err != nil {
		_ = f.Close()
		return err
	}
	old := *c
	*c = *next
	if old.f != nil {
		old.Close()
		// The new file is durable under its name. If the old one stays, its lower number makes it ignored.
		if err := c.o.FS.Remove(c.o.path(old.name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return c.writeCopy()
}

// needed returns the logs whose entries must be kept, in order. The entry of a dropped log is what allows to delete its
// folder, so it may go only when the folder is gone and no record of the log can be replayed.
func (c *File) needed() ([]uint64, error) {
	ids := make([]uint64, 0, len(c.at))
	var folders map[uint64]bool
	for _, id := range slices.Sorted(maps.Keys(c.at)) {
		if p := c.at[id]; p.dropped && p.dropLSN < c.replayLSN {
			if folders == nil {
				var err error
				if folders, err = c.o.FoldersLeft(); err != nil {
					return nil, err
				}
				c.o.OnWindow(window.Checkpoint)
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
func (c *File) fill(old *File) error {
	head := format.CheckpointHead{Features: c.features, DirectoryID: c.o.Meta.DirectoryID, Shard: uint32(c.o.Shard), Number: c.number}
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
		now := c.o.Counters()
		b := c.frame(entries, end-first, old.replayLSN, now)
		if _, err := c.f.WriteAt(b, c.size); err != nil {
			return err
		}
		c.size += int64(len(b))
		c.seq++
		c.floor, first = now.DurableLSN, end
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
		if len(entries) >= c.o.FrameBytes {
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
