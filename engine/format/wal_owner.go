package format

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"millrace/engine/disk"
)

// WALOwner is the content of WALMark: the data directory that last opened the WAL in that folder. A copy of the data
// directory has the same link to the folder and the same id, so only these two fields tell it from the original.
// Version 0.2.0 leaves the mark empty and does not read it.
type WALOwner struct {
	Dir         string // absolute, without symbolic links
	Incarnation uint64 // of Dir's meta file at that opening
}

const (
	walOwnerText     = "data directory %q\nincarnation %d\n"
	walOwnerBytesMax = 64 << 10
)

// WriteWALOwner durably names a data directory as the owner of a WAL folder.
func WriteWALOwner(fsys disk.FS, folder, dir string, incarnation uint64) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil { // a simulated directory has no links
		dir = resolved
	}
	return disk.WriteFileAtomic(fsys, filepath.Join(folder, WALMark), fmt.Appendf(nil, walOwnerText, dir, incarnation))
}

// ReadWALOwner reads the mark of a WAL folder. The result is zero if the mark names no owner, or the device cannot read it.
func ReadWALOwner(fsys disk.FS, folder string) (WALOwner, error) {
	text, err := disk.ReadFile(fsys, filepath.Join(folder, WALMark), walOwnerBytesMax)
	if err != nil && !errors.Is(err, syscall.EIO) {
		return WALOwner{}, err
	}
	var o WALOwner
	if n, _ := fmt.Sscanf(string(text), walOwnerText, &o.Dir, &o.Incarnation); n != 2 {
		return WALOwner{}, nil
	}
	return o, nil
}
