package engine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/klauspost/crc32"

	"millrace/engine/disabledrules"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// The checkpoint alone has the tail of each active segment, the producers and the aborted transactions, so it is stored twice.
//
// Invariant: before a frame frees a WAL file or a segment, it is durable in the copy too, or the copy is durably gone. An opening
// from the copy is therefore like one after a crash.

// A copy may take 1/copyShare of the reserve of a full disk. The rest is for the original and the internal logs.
const copyShare = 16

func (c *checkpointFile) copyPath() string { return c.s.e.o.path(format.CheckpointCopyName(c.s.id)) }

// writeCopy replaces the copy. On a full disk the shard goes on without one.
func (c *checkpointFile) writeCopy() error {
	e, temp := c.s.e, c.copyPath()+disk.TempSuffix
	c.closeCopy()
	f, err := e.fs.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err == nil {
		c.second = f
		_, err = io.CopyBuffer(io.NewOffsetWriter(f, 0), io.NewSectionReader(c.f, 0, c.size), make([]byte, min(c.size, writeBytesMax)))
	}
	if err == nil {
		err = f.Fdatasync()
	}
	if err == nil {
		err = e.fs.Rename(temp, c.copyPath())
	}
	if err != nil {
		_ = e.fs.Remove(temp) // the next try overwrites it
		return c.dropCopy(err)
	}
	return e.syncDir(e.o.Dir)
}

// appendToCopy makes a frame durable in the copy.
func (c *checkpointFile) appendToCopy(frame []byte) error {
	if c.second == nil || disabledrules.CheckpointCopyLags {
		return nil
	}
	if e := c.s.e; e.DiskFull() && c.size > e.o.DiskReserveBytes/copyShare {
		return c.dropCopy(syscall.ENOSPC)
	}
	_, err := c.second.WriteAt(frame, c.size)
	if err == nil {
		err = c.second.Fdatasync()
	}
	if err != nil {
		return c.dropCopy(err)
	}
	c.s.stats.checkpointBytes.Add(uint64(len(frame)))
	return nil
}

// dropCopy deletes a copy that cannot follow the original for lack of space. It returns any other cause.
func (c *checkpointFile) dropCopy(cause error) error {
	if !disk.NoSpace(cause) {
		return cause
	}
	c.closeCopy()
	if err := c.s.e.fs.Remove(c.copyPath()); err != nil && !isMissing(err) {
		return disk.Final(err)
	}
	return c.s.e.syncDir(c.s.e.o.Dir)
}

func (c *checkpointFile) closeCopy() {
	if c.second != nil {
		_ = c.second.Close()
		c.second = nil
	}
}

// prepare makes both files ready for more frames. It replaces those that are outgrown, or that were deleted or cut.
func (c *checkpointFile) prepare() error {
	lacks := func(path string) bool {
		info, err := c.s.e.fs.Stat(path)
		return isMissing(err) || err == nil && info.Size < c.size
	}
	switch path := c.s.path(c.name); {
	case c.outgrown():
		return c.rewrite()
	case lacks(path):
		c.s.e.o.Warn("%s was deleted or cut, and is written again", path)
		return c.rewrite()
	case lacks(c.copyPath()) && !c.s.e.DiskFull() && !disabledrules.CheckpointCopyLags:
		return c.writeCopy()
	}
	return nil
}

// readEntry reads an entry from the file that has it intact. A rewrite would give damaged bytes a valid checksum.
func (c *checkpointFile) readEntry(b []byte, p entryPlace) error {
	read := func(f disk.File) error {
		err := format.ReadFull(f, b, p.pos)
		if err == nil && entrySum(b[4:]) != p.sum && !disabledrules.RewriteUnchecked {
			err = errors.New("an entry has changed since it was written")
		}
		return err
	}
	err := read(c.f)
	if err == nil {
		return nil
	}
	damage := &CorruptionError{File: c.s.path(c.name), Pos: p.pos, Reason: err.Error()}
	if c.second == nil || read(c.second) != nil {
		return damage
	}
	c.s.e.o.Warn("%v; it is restored from its copy", damage)
	return nil
}

// entrySum is the checksum of an entry without its length field.
func entrySum(entry []byte) uint32 { return crc32.Checksum(entry, format.Castagnoli) }

// removeStaleCopies durably deletes the copies in a directory that an earlier version has opened, which did not update them.
func removeStaleCopies(o *Options) error {
	names, err := o.FS.ReadDir(o.Dir)
	for _, name := range names {
		if format.IsCheckpointCopy(name) && !disabledrules.StaleCopyTrusted {
			err = errors.Join(err, o.FS.Remove(o.path(name)), o.FS.SyncDir(o.Dir))
		}
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}
