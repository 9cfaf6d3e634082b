package guard

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// Guard has the notes of one broker.
type Guard struct {
	// Dir has the notes.
	Dir string
	// Strict refuses all other data. Otherwise it is refused only if the file system has changed, so that a user who deletes the data
	// directory begins anew.
	Strict bool
	// Home is the data directory with the metadata, and More has the others.
	Home string
	More []string
	// Service names the broker whatever its data directories are; "" if it has no such name.
	Service string
}

// Refusal says that the home directory does not have the data that a broker has served.
type Refusal struct {
	// Cause has the finding, and the step that brings the data back.
	Cause string
	// Notes are the files to delete in order to start anyway.
	Notes []string
}

// Check returns nil if the broker may start. isNew says that no broker has used the home directory. Check writes nothing, and does not
// touch the other directories, whose disks may hang.
func (g *Guard) Check(isNew bool) *Refusal {
	meta, err := readMeta(g.Home)
	if err != nil && !isNew {
		return nil // the engine reports the damage
	}
	var r *Refusal
	for _, file := range slices.Concat(g.homeFiles(), g.moreFiles()) {
		n, found := readNote(file)
		same := !isNew && (n.ID == meta.DirectoryID || n.ID == format.ID{})
		if !found || same || !g.Strict && !n.diskChanged() {
			continue
		}
		if r == nil {
			r = &Refusal{Cause: g.cause(n, isNew)}
		}
		r.Notes = append(r.Notes, file)
	}
	return r
}

func (g *Guard) cause(n note, isNew bool) string {
	home, finding := absolute(g.Home), "has no data"
	if !isNew {
		finding = "has the data of another broker"
	}
	mount := "mount its disk"
	if n.Point == "/" && n.diskChanged() {
		mount = "unmount the disk that hides it"
	}
	if served := cmp.Or(n.Path, home); served != home && served != resolved(home) {
		return fmt.Sprintf("%s %s, and this broker has served from %s before: name that directory in log.dirs, and %s", home, finding, served, mount)
	}
	if isNew {
		return fmt.Sprintf("%s has no data, but a broker has served from it before: %s", home, mount)
	}
	return fmt.Sprintf("%s %s, and not the directory with the id %s that was there before: %s", home, finding, n.ID, mount)
}

// homeFiles returns the notes under all names of the home directory.
func (g *Guard) homeFiles() (files []string) {
	for _, name := range []string{absolute(g.Home), resolved(g.Home), g.Service} {
		if name != "" && !slices.Contains(files, g.file(name)) {
			files = append(files, g.file(name))
		}
	}
	return files
}

// moreFiles returns the notes of the other directories, each of which may once have been the home.
func (g *Guard) moreFiles() (files []string) {
	own := g.homeFiles()
	for _, dir := range g.More {
		if file := g.file(absolute(dir)); !slices.Contains(own, file) {
			files = append(files, file)
		}
	}
	return files
}

// Note records that the broker serves from its home directory.
func (g *Guard) Note() error {
	n, err := noteOf(g.Home)
	if err != nil {
		return err
	}
	if err := disk.MkdirAllDurable(disk.OS(), g.Dir, disk.DirPerm); err != nil {
		return err
	}
	for _, file := range g.homeFiles() {
		if old, _ := readNote(file); old != n {
			err = errors.Join(err, n.write(file))
		}
	}
	for _, file := range slices.Concat(g.moreFiles(), g.spent(n)) {
		if failure := os.Remove(file); !errors.Is(failure, fs.ErrNotExist) {
			err = errors.Join(err, failure)
		}
	}
	return err
}

// spent returns the notes that refuse nothing any more, because the user has deleted their directories. It looks only at those on the
// mount of the broker's own note, since another disk may hang.
func (g *Guard) spent(own note) (files []string) {
	if g.Strict {
		return nil
	}
	entries, _ := os.ReadDir(g.Dir) // the next start tries again
	for _, e := range entries {
		file := filepath.Join(g.Dir, e.Name())
		if !strings.HasPrefix(e.Name(), notePrefix) || strings.HasSuffix(file, disk.TempSuffix) {
			continue
		}
		if n, _ := readNote(file); n.Point == own.Point && !n.diskChanged() {
			if _, err := os.Stat(filepath.Join(n.Path, format.MetaName)); errors.Is(err, fs.ErrNotExist) {
				files = append(files, file)
			}
		}
	}
	return files
}
