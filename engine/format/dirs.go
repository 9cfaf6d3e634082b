package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"syscall"

	"millrace/engine/disk"
)

// The table of a node with several data directories. It lies in the home directory.
const (
	TableName    = "dirs"
	TableMagic   = "millrace data directories"
	TableVersion = 1
	tableMax     = 256 << 20
)

// SeveralDirs is the feature bit of each directory of a node that has several: versions that do not know it would serve
// the partitions of the other directories as empty logs.
const SeveralDirs = uint64(4)

// AnyHome in Meta.Home marks a directory whose home is lost. The next new home of its node adopts it.
var AnyHome = ID{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// ErrBadTable means that the table is damaged.
var ErrBadTable = errors.New("the table of data directories is damaged")

// DirState says whether a directory is in service.
type DirState string

// The states of a directory.
const (
	// DirInUse: the node's last registration included the directory.
	DirInUse DirState = "in use"
	// DirParked: the directory was closed cleanly, and a release before 0.9.0 has started without it since.
	DirParked DirState = "parked"
	// DirSuspect: the directory has failed, or was not closed cleanly.
	DirSuspect DirState = "suspect"
	// DirRemoved: an operator has given the directory up. Its id is never accepted again.
	DirRemoved DirState = "removed"
)

// Table lists the directories of a node and the replicas in each.
type Table struct {
	Format int `json:"format"`
	// Rebuilt: the table was lost and made again from the logs, and the cluster does not know yet.
	Rebuilt bool       `json:"rebuilt,omitempty"`
	Dirs    []TableDir `json:"dirs"` // the home comes first
}

// TableDir is one directory of a Table.
type TableDir struct {
	ID    ID       `json:"id"`
	Path  string   `json:"path"` // where it was last seen; only for messages
	State DirState `json:"state"`
	// Replicas are the partitions whose log is here, by topic id. Future are those that are being moved here.
	Replicas map[ID][]int32 `json:"replicas,omitempty"`
	Future   map[ID][]int32 `json:"future,omitempty"`
}

// Count returns the number of replicas in the directory.
func (d *TableDir) Count() (n int) {
	for _, partitions := range d.Replicas {
		n += len(partitions)
	}
	return n
}

// Encode returns the bytes of the table's file.
func (t *Table) Encode() []byte {
	body, err := json.Marshal(t)
	if err != nil {
		panic(fmt.Sprintf("BUG: table: %v", err))
	}
	return seal(TableMagic, body)
}

// DecodeTable reads the bytes of a table's file.
func DecodeTable(b []byte) (*Table, error) {
	t := new(Table)
	body, err := unseal(TableMagic, "table", b)
	if err == nil {
		err = json.Unmarshal(body, t)
	}
	switch {
	case t.Format > TableVersion:
		return nil, fmt.Errorf("%w: format %d, this one knows %d", ErrLaterVersion, t.Format, TableVersion)
	case err == nil:
		err = t.check()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadTable, err)
	}
	return t, nil
}

func (t *Table) check() error {
	if t.Format != TableVersion || len(t.Dirs) == 0 {
		return errors.New("no format or no home")
	}
	seen := map[ID]bool{}
	for _, d := range t.Dirs {
		switch {
		case seen[d.ID]:
			return fmt.Errorf("directory %s is listed twice", d.ID)
		case d.State != DirInUse && d.State != DirParked && d.State != DirSuspect && d.State != DirRemoved:
			return fmt.Errorf("unknown state %q", d.State)
		}
		seen[d.ID] = true
	}
	return nil
}

// ReadTable reads the table's file at path.
func ReadTable(fsys disk.FS, path string) (*Table, error) {
	b, err := disk.ReadFile(fsys, path, tableMax)
	if errors.Is(err, syscall.EIO) {
		return nil, fmt.Errorf("%w: %w", ErrBadTable, err)
	} else if err != nil {
		return nil, err
	}
	return DecodeTable(b)
}
