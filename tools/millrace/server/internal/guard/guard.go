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
	for _, file := range slices.Concat(g.homeFiles(), g.moreFiles(), g.unclaimed(isNew)) {
		n, found := readNote(file)
		same := !isNew && (n.ID == meta.DirectoryID || n.ID == format.ID{})
		if !found || same && !n.uncovers(g.Home) || !g.Strict && !n.diskChanged() || r != nil && slices.Contains(r.Notes, file) {
			continue
		}
		if r == nil && same {
			r = &Refusal{Cause: fmt.Sprintf("%s was on a disk at %s, which is not mounted now, so its data may be an old copy: mount that disk", n.Path, n.Point)}
		} else if r == nil {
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

// unclaimed returns the notes of release 0.9.0, if a service is about to begin in its empty default directory. They name no service, so
// any of them may be that of this one, whose log.dirs line has been lost since.
func (g *Guard) unclaimed(isNew bool) (files []string) {
	if _, claimed := readNote(g.file(g.Service)); !isNew || g.Service != g.Home || claimed {
		return nil
	}
	return slices.DeleteFunc(g.allFiles(), func(file string) bool {
		n, _ := readNote(file)
		return n.ID != format.ID{}
	})
}

// allFiles returns the notes of all brokers.
func (g *Guard) allFiles() (files []string) {
	entries, _ := os.ReadDir(g.Dir) // a directory that cannot be read has no note that could be
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), notePrefix) && !strings.HasSuffix(e.Name(), disk.TempSuffix) {
			files = append(files, filepath.Join(g.Dir, e.Name()))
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
	for _, file := range g.allFiles() {
		if n, _ := readNote(file); n.Point == own.Point && !n.diskChanged() {
			if _, err := os.Stat(filepath.Join(n.Path, format.MetaName)); errors.Is(err, fs.ErrNotExist) {
				files = append(files, file)
			}
		}
	}
	return files
}
