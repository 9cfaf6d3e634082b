package format

import (
	"io"
	"slices"
)

// Readable reads a file whose bytes are under checksums. A block that the device cannot read is returned as zeros, so that it costs
// no more than any other damaged block.
type Readable struct {
	F   io.ReaderAt
	Bad []int64 // positions of the blocks that could not be read
}

// ReadAt implements io.ReaderAt.
func (r *Readable) ReadAt(p []byte, pos int64) (int, error) {
	if n, err := r.F.ReadAt(p, pos); !Unreadable(err) {
		return n, err
	}
	for done := 0; done < len(p); {
		at := pos + int64(done)
		part := p[done:min(len(p), done+int(BlockSize-at%BlockSize))]
		switch n, err := r.F.ReadAt(part, at); {
		case Unreadable(err):
			clear(part)
			if block := at - at%BlockSize; !slices.Contains(r.Bad, block) {
				r.Bad = append(r.Bad, block)
			}
		case n < len(part):
			return done + n, err
		}
		done += len(part)
	}
	return len(p), nil
}
