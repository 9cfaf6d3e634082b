package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/klauspost/crc32"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// The checkpoint alone has the tail of each active segment, the producers and the aborted transactions, so it is stored twice.
//
// Invariant: before a frame frees a WAL file or a segment, it is durable in the copy too, or the copy is durably gone. An opening
// from the copy is therefore like one after a crash.

// A copy may take 1/copyShare of the reserve of a full disk. The rest is for the original and the internal logs.
const copyShare = 16

// copyBytes is the size of one write of a new copy.
const copyBytes = 1 << 20

func (c *File) copyPath() string {
	return filepath.Join(c.o.DataDir, format.CheckpointCopyName(c.o.Shard))
}

// writeCopy replaces the copy. On a full disk the shard goes on without one.
func (c *File) writeCopy() error {
	temp := c.copyPath() + disk.TempSuffix
	c.closeCopy()
	f, err := c.o.FS.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err == nil {
		c.second = f
		_, err = io.CopyBuffer(io.NewOffsetWriter(f, 0), io.NewSectionReader(c.f, 0, c.size), make([]byte, min(c.size, copyBytes)))
	}
	if err == nil {
		err = f.Fdatasync()
	}
	if err == nil {
		err = c.o.FS.Rename(temp, c.copyPath())
	}
	if err != nil {
		_ = c.o.FS.Remove(temp) // the next try overwrites it
		return c.dropCopy(err)
	}
	return c.o.SyncDir(c.o.DataDir)
}

// appendToCopy makes a frame durable in the copy.
func (c *File) appendToCopy(frame []byte) error {
	if c.second == nil || disabledrules.CheckpointCopyLags {
		return nil
	}
	if hasEntries := len(frame) > format.FrameHeadBytes; hasEntries && c.o.DiskFull() && c.size > c.o.ReserveBytes()/copyShare {
		return c.dropCopy(syscall.ENOSPC)
	}
	_, err := c.second.WriteAt(frame, c.size)
	if err == nil {
		err = c.second.Fdatasync()
	}
	if err != nil {
		return c.dropCopy(err)
	}
	c.o.Written.Add(uint64(len(frame)))
	return nil
}

// dropCopy deletes a copy that cannot follow the original for lack of space. It returns any other cause.
func (c *File) dropCopy(cause error) error {
	if !disk.NoSpace(cause) {
		return cause
	}
	c.closeCopy()
	if err := c.o.FS.Remove(c.copyPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return disk.Final(err)
	}
	return c.o.SyncDir(c.o.DataDir)
}

func (c *File) closeCopy() {
	if c.second != nil {
		_ = c.second.Close()
		c.second = nil
	}
}

// Prepare makes both files ready for more frames. It replaces those that are outgrown, or that were deleted or cut.
func (c *File) Prepare() error {
	lacks := func(path string) bool {
		info, err := c.o.FS.Stat(path)
		return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size < c.size
	}
	switch path := c.Path(); {
	case c.base < 0:
		return c.Rewrite()
	case lacks(path):
		c.o.Warn("%s was deleted or cut, and is written again", path)
		return c.Rewrite()
	case c.outgrown():
		if err := c.Rewrite(); !disk.NoSpace(err) {
			return err
		}
	case lacks(c.copyPath()) && !c.o.DiskFull() && !disabledrules.CheckpointCopyLags:
		return c.writeCopy()
	}
	return nil
}

// readEntry reads an entry from the file that has it intact. A rewrite would give damaged bytes a valid checksum.
func (c *File) readEntry(b []byte, p entryPlace) error {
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
	damage := &format.CorruptionError{File: c.Path(), Pos: p.pos, Reason: err.Error()}
	if c.second == nil || read(c.second) != nil {
		return damage
	}
	c.o.Warn("%v; it is restored from its copy", damage)
	return nil
}

// entrySum is the checksum of an entry without its length field.
func entrySum(entry []byte) uint32 { return crc32.Checksum(entry, format.Castagnoli) }

// RemoveStaleCopies durably deletes the copies in a directory that an earlier version has opened, which did not update them.
func RemoveStaleCopies(fsys disk.FS, dataDir string) error {
	names, err := fsys.ReadDir(dataDir)
	for _, name := range names {
		if format.IsCheckpointCopy(name) && !disabledrules.StaleCopyTrusted {
			err = errors.Join(err, fsys.Remove(filepath.Join(dataDir, name)), fsys.SyncDir(dataDir))
		}
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}
