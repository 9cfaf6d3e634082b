package guard

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/tools/millrace/machine"
)

// notePrefix begins the name of each note. Release 0.9.0 looks for the same names, and does not read the files.
const notePrefix = "served-"

// note says that a broker has served from a home directory.
type note struct {
	Path string    `json:"path"`         // without symbolic links
	ID   format.ID `json:"directory_id"` // zero in a note of release 0.9.0, which has only the path
	machine.Mount
	// Boot is the id of the machine's boot if the directory was in memory, and so is expected to be gone after the next one.
	Boot string `json:"boot_id,omitempty"`
}

// Tests replace these, because they can neither mount nor reboot.
var (
	mountAt = machine.MountAt
	bootID  = disk.OS().BootID
)

// noteOf describes a home directory that a broker has opened.
func noteOf(home string) (n note, err error) {
	meta, err := readMeta(home)
	if err != nil {
		return n, err
	}
	n.Path, n.ID = resolved(home), meta.DirectoryID
	if kind, _ := machine.FileSystem(home); kind == "tmpfs" {
		n.Boot, _ = bootID() // without it the directory counts as one on a disk
	}
	n.Mount, err = mountAt(home)
	return n, err
}

func readMeta(dir string) (format.Meta, error) {
	return format.ReadMeta(disk.OS(), filepath.Join(dir, format.MetaName))
}

// file returns the path of the note with a name.
func (g *Guard) file(name string) string {
	sum := sha256.Sum256([]byte(name))
	return filepath.Join(g.Dir, fmt.Sprintf("%s%x", notePrefix, sum[:8]))
}

func readNote(file string) (n note, found bool) {
	text, err := os.ReadFile(file)
	if err != nil {
		_, err = os.Stat(file) // a note that cannot be read still says that a broker has served
		return n, err == nil
	}
	if json.Unmarshal(text, &n) != nil {
		n = note{Path: string(bytes.TrimSpace(text))}
	}
	return n, true
}

func (n note) write(file string) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return disk.WriteFileAtomic(disk.OS(), file, append(text, '\n'))
}

// diskChanged reports whether the noted path now leads to another file system. If not, data that is gone was deleted.
func (n note) diskChanged() bool {
	if boot, _ := bootID(); n.Point == "" || n.Boot != "" && n.Boot != boot {
		return false
	}
	now, err := mountAt(n.Path)
	return err != nil || !now.Is(n.Mount)
}

// uncovers reports whether the noted disk is no longer mounted, and a home directory is what that disk has hidden.
func (n note) uncovers(home string) bool {
	now, err := mountAt(home)
	return err == nil && n.Path == resolved(home) && len(now.Point) < len(n.Point) && n.diskChanged()
}

// absolute returns path itself if the working directory cannot be used, which the broker refuses.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// resolved returns the absolute path without the symbolic links in the part that exists.
func resolved(path string) string {
	path = absolute(path)
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolved(parent), filepath.Base(path))
	}
	return path
}
