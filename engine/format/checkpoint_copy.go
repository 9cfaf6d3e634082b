package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"millrace/engine/disk"
)

// CheckpointCopyName is the name of the copy of a shard's checkpoint. It lies beside meta, because the check of earlier versions takes
// an unknown file in a shard's folder for damage.
func CheckpointCopyName(shard int) string { return fmt.Sprintf("checkpoint.%03d.copy", shard) }

// IsCheckpointCopy reports whether a name is that of a checkpoint's copy, finished or not.
func IsCheckpointCopy(name string) bool {
	return strings.HasPrefix(name, "checkpoint.") && strings.HasSuffix(strings.TrimSuffix(name, disk.TempSuffix), ".copy")
}

// CheckpointExtent is the part of a checkpoint file before any damage.
type CheckpointExtent struct {
	Path   string
	Exists bool
	Number uint64 // 0: the file has no head of this shard
	Frames uint64
	End    int64 // of the last of these frames
	later  bool  // the head is intact, and of a later version
}

// CheckpointPair is the newest checkpoint of a shard and its copy. A frame is written to the copy only when it is durable in the
// original, so no crash leaves the copy ahead.
type CheckpointPair struct {
	Original, Copy CheckpointExtent
	// UseCopy is set if the original is missing, or damaged in a part that the copy has.
	UseCopy bool
}

// CompareCheckpoints reads both files. newest is the highest number of a checkpoint in the shard's folder, or 0. The result is zero
// if the directory has no valid copies.
func CompareCheckpoints(fsys disk.FS, dir string, m *Meta, shard int, newest uint64) (p CheckpointPair, err error) {
	if !m.CheckpointCopies {
		return p, nil
	}
	if p.Copy, err = readExtent(fsys, filepath.Join(dir, CheckpointCopyName(shard)), m, shard); err != nil {
		return p, err
	}
	p.Original, err = readExtent(fsys, filepath.Join(dir, ShardDir(shard), CheckpointName(max(newest, p.Copy.Number))), m, shard)
	p.UseCopy = p.Copy.Number >= newest && p.Copy.Frames > p.Original.Frames && !p.Original.later
	return p, err
}

func readExtent(fsys disk.FS, path string, m *Meta, shard int) (CheckpointExtent, error) {
	x := CheckpointExtent{Path: path}
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	} else if err != nil {
		return x, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	x.Exists = true
	size, err := f.Size()
	if err != nil || size < CheckpointHeadBytes {
		return x, err
	}
	r, b := &Readable{F: f}, make([]byte, CheckpointHeadBytes)
	if err := ReadFull(r, b, 0); err != nil {
		return x, err
	}
	head, bad := DecodeCheckpointHead(b)
	x.later = bad != nil && binary.LittleEndian.Uint64(b) == checkpointMagic && checkFrame(b)
	if bad != nil || head.DirectoryID != m.DirectoryID || head.Shard != uint32(shard) {
		return x, nil
	}
	for x.Number, x.End = head.Number, CheckpointHeadBytes; ; x.Frames++ {
		frame, h, err := ReadFrame(r, x.End, size)
		if frame == nil || h.Seq != x.Frames+1 || len(r.Bad) > 0 {
			return x, err
		}
		x.End += int64(len(frame))
	}
}
