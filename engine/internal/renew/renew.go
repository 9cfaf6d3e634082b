package renew

import (
	"millrace/engine/disk"
	"millrace/engine/format"
)

// pieceBytes is the size of one read and write.
const pieceBytes = 1 << 20

// Range rewrites part of a file in place, where another file is not possible. After a failed flush Linux shows bytes that the
// device never got and that another flush does not write. A power cut meanwhile harms nothing, because the bytes stay the same.
func Range(f disk.File, from, to int64) error {
	b := disk.AlignedAlloc(pieceBytes)
	for from < to {
		b = b[:min(int64(len(b)), to-from)]
		if err := format.ReadFull(f, b, from); err != nil {
			return err
		}
		if _, err := f.WriteAt(b, from); err != nil {
			return err
		}
		from += int64(len(b))
	}
	return f.Fdatasync()
}
