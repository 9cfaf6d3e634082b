package damage

import (
	"errors"
	"math"
	"os"
	"path/filepath"

	"millrace/engine/format"
)

// fault is what happens at a place.
type fault string

const (
	flip   fault = "flip"   // the lowest bit of the byte
	zero   fault = "zero"   // the block
	eio    fault = "eio"    // the block is unreadable
	cut    fault = "cut"    // the file ends there
	remove fault = "remove" // the file or folder
)

// A field needs only the faults that differ from those of the other fields in its block or file.
var (
	allFaults   = []fault{flip, zero, eio, cut, remove}
	blockFaults = allFaults[:3]
	bitFaults   = allFaults[:1]
)

// place is a byte of a file, whose name is relative to the data directory.
type place struct {
	file string
	pos  int64
}

// inflict causes a fault, and returns the bytes that it has destroyed.
func (n *node) inflict(f fault, at place) (extent, error) {
	path, start := filepath.Join(n.dir, at.file), at.pos/format.BlockSize*format.BlockSize
	block := extent{at.file, start, min(start+format.BlockSize, sizeOf(path))}
	switch f {
	case flip:
		return extent{at.file, at.pos, at.pos + 1}, change(path, at.pos, 1, func(b []byte) { b[0] ^= 1 })
	case zero:
		return block, change(path, start, block.to-start, func(b []byte) { clear(b) })
	case eio:
		return block, n.mount.Break(at.file, at.pos)
	case cut:
		return extent{at.file, at.pos, math.MaxInt64}, os.Truncate(path, at.pos)
	default:
		_, err := os.Stat(path)
		return extent{at.file, 0, math.MaxInt64}, errors.Join(err, os.RemoveAll(path))
	}
}

func change(path string, pos, length int64, edit func([]byte)) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	b := make([]byte, length)
	if _, err = f.ReadAt(b, pos); err == nil {
		edit(b)
		_, err = f.WriteAt(b, pos)
	}
	return errors.Join(err, f.Close())
}
