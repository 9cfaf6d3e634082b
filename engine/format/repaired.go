package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"millrace/engine/disk"
)

// RepairedName is the file that notes a repair. It exists from the first change that a repair makes, or from the first opening that
// found damage, until the cluster has been informed, because records that the cluster counts on may be gone. It is a JSON list of
// the ids of the logs that were brought back to service. It does not name logs that are lost altogether.
const RepairedName = "repaired"

const repairedMax = 32 << 20 // bytes of the file

// ErrBadNote means that the file cannot be read: any log may be in it.
var ErrBadNote = errors.New("the file is damaged")

// ReadRepaired returns the ids of the file. there is false if it does not exist.
func ReadRepaired(fsys disk.FS, dir string) (ids []uint64, there bool, err error) {
	path := filepath.Join(dir, RepairedName)
	b, err := disk.ReadFile(fsys, path, repairedMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil && !errors.Is(err, syscall.EIO) {
		return nil, false, fmt.Errorf("engine: read %s: %w", path, err)
	}
	if json.Unmarshal(b, &ids) != nil {
		return nil, true, ErrBadNote
	}
	return ids, true, nil
}

// NoteRepaired adds logs to the file and creates it if it does not exist.
func NoteRepaired(fsys disk.FS, dir string, logs ...uint64) error {
	ids, _, err := ReadRepaired(fsys, dir)
	if errors.Is(err, ErrBadNote) {
		return nil // a damaged file stands for all logs
	}
	if err != nil {
		return err
	}
	ids = append(ids, logs...)
	slices.Sort(ids)
	b, err := json.Marshal(append([]uint64{}, slices.Compact(ids)...))
	if err == nil {
		err = disk.WriteFileAtomic(fsys, filepath.Join(dir, RepairedName), b)
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}
