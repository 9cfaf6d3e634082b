package segments

import (
	"cmp"
	"io"
	"os"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
)

// deviceFile reads any range of a file with direct I/O. It has a descriptor of its own, because one from the fileCache would hide that the
// file was deleted.
type deviceFile struct {
	disk.File        // nil if the file is missing
	blocks    []byte // aligned
	lane      gate.Lane
}

// open takes another file. One whose inode cannot be read counts as missing.
func (d *deviceFile) open(s *Store, path string) error {
	d.close()
	d.lane = s.o.Gate.Lane(gate.Check)
	f, err := s.o.OpenDirect(path, os.O_RDONLY)
	if err == nil {
		d.File = f
	} else if !isMissing(err) && !format.Unreadable(err) {
		return err
	}
	return nil
}

func (d *deviceFile) close() {
	if d.File != nil {
		_ = d.Close() // nothing was written
		d.File = nil
	}
}

// ReadAt implements io.ReaderAt.
func (d *deviceFile) ReadAt(p []byte, pos int64) (done int, err error) {
	if d.blocks == nil {
		d.blocks = disk.AlignedAlloc(walkBytes + format.BlockSize)
	}
	for done < len(p) {
		at := pos + int64(done)
		skip := int(at - disk.AlignDown(at))
		b := d.blocks[:min(len(d.blocks), disk.AlignUp(skip+len(p)-done))]
		pass := d.lane.Enter(len(b))
		n, err := d.File.ReadAt(b, disk.AlignDown(at))
		pass.Leave()
		if done += copy(p[done:], b[min(skip, n):n]); done < len(p) && n < len(b) {
			if n%format.BlockSize != 0 {
				err = io.EOF // the read behind the end of the file was unaligned, and may have been refused for that
			}
			return done, cmp.Or(err, io.EOF)
		}
	}
	return done, nil
}
