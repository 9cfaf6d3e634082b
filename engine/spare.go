package engine

import (
	"errors"
	"fmt"
	"os"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// The spare file holds zeros. On a full disk, the small writes that must precede a deletion borrow its room.
const (
	spareBytes = 64 << 10
	// spareBytesMin stays while the rest is lent, because the next opening may need it for meta.
	spareBytesMin = 8 << 10
	// spareBlocksXFS is its size on XFS, which creates no file unless about a hundred blocks are free. On a full disk it has half of that,
	// and a quarter stays while the rest is lent.
	spareBlocksXFS = 1024
	// spareStepXFS is how many of these blocks are reserved at a time.
	spareStepXFS = 8
)

// spareUse says what borrows the spare file. Another program may take the room meanwhile, so work that is repeated gets little.
type spareUse int

const (
	// spareForInodes gets room only on XFS, which can make inodes of it if all other free space is in short pieces.
	spareForInodes spareUse = iota
	spareForDeletion
	// spareForOpening gets all of it.
	spareForOpening
)

// xfsBlockBytes returns the block size of the directory's XFS, or 0 on another filesystem.
func (o *Options) xfsBlockBytes() int64 {
	if o.FS != disk.OS() {
		return 0
	}
	return disk.XFSBlockBytes(o.Dir)
}

// keepSpare makes the spare file if it is missing, and gives it as much of its size as the disk allows.
func (e *Engine) keepSpare() error {
	path := e.o.path(format.SpareName)
	if _, err := e.fs.Stat(path); err != nil {
		if err := disk.WriteFileAtomic(e.o.FS, path, nil); err != nil && !disk.NoSpace(err) {
			return fmt.Errorf("engine: %w", err)
		}
	}
	refillSpare(&e.o, e.DiskFull())
	return nil
}

// lendSpare calls f. If f finds no space, lendSpare repeats it with room from the spare file, and then takes back what is left.
func lendSpare(o *Options, use spareUse, f func() error) error {
	err := f()
	if !disk.NoSpace(err) {
		return err
	}
	stays := spareBlocksXFS / 4 * o.xfsBlockBytes()
	switch {
	case use == spareForOpening:
		stays = 0
	case stays > 0:
	case use == spareForDeletion:
		stays = spareBytesMin
	default:
		return err
	}
	lent := false
	changeSpare(o, func(has disk.FileInfo) bool { return has.Size > stays }, func(spare disk.File, _ int64) {
		lent = errors.Join(spare.Truncate(stays), spare.Fdatasync()) == nil
	})
	if !lent {
		return err
	}
	defer refillSpare(o, true)
	return f()
}

// refillSpare gives the spare file what it lacks, as far as the disk has room. It writes nothing to a file that lacks nothing.
func refillSpare(o *Options, diskFull bool) {
	step, steps := spareStepXFS*o.xfsBlockBytes(), int64(spareBlocksXFS/spareStepXFS)
	if diskFull {
		steps /= 2
	}
	changeSpare(o, func(has disk.FileInfo) bool { return has.Size < spareBytes || has.Allocated < steps*step }, func(spare disk.File, size int64) {
		if size < spareBytes {
			for block := make([]byte, format.BlockSize); size < spareBytes; size += format.BlockSize {
				if _, err := spare.WriteAt(block, size); err != nil {
					break
				}
			}
			_ = spare.Fdatasync() // the directory works without the file
		}
		// XFS gets unwritten blocks, which a copy of the directory does not share. Only long ranges can become inodes.
		if step == 0 || spare.Fallocate(0, steps*step, false) == nil {
			return
		}
		for i := int64(0); i < steps && spare.Fallocate(i*step, step, false) == nil; i++ {
		}
	})
}

// changeSpare calls change with the open spare file and its size, if there is one and due reports that it needs that.
func changeSpare(o *Options, due func(disk.FileInfo) bool, change func(spare disk.File, size int64)) {
	path := o.path(format.SpareName)
	info, err := o.FS.Stat(path)
	if err != nil || !due(info) {
		return
	}
	if f, err := o.FS.OpenFile(path, os.O_WRONLY, 0); err == nil {
		change(f, info.Size)
		_ = f.Close()
	}
}
