package guard

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/engine/format"
	"millrace/internal/testkit/must"
	"millrace/tools/millrace/machine"
)

// fill gives a directory the meta file of a broker.
func fill(t *testing.T, dir string, id byte) {
	must.OK(t, os.MkdirAll(dir, 0o750))
	meta := format.Meta{Format: format.MetaVersion, DirectoryID: format.ID{id}}
	must.OK(t, os.WriteFile(filepath.Join(dir, format.MetaName), meta.Encode(), 0o600))
}

// served returns the guard of a broker that has served from the directory with id 1.
func served(t *testing.T, g Guard) *Guard {
	g.Dir, g.Home = filepath.Join(t.TempDir(), "notes"), filepath.Join(t.TempDir(), "data")
	fill(t, g.Home, 1)
	must.OK(t, g.Note())
	return &g
}

// want checks that the guard refuses with a text, or accepts if that is empty.
func want(t *testing.T, g *Guard, text string) {
	t.Helper()
	_, err := readMeta(g.Home)
	if r := g.Check(err != nil); (r == nil) != (text == "") || r != nil && !strings.Contains(r.Cause, text) {
		t.Errorf("the refusal is %+v, want %q", r, text)
	}
}

func mountEverywhere(t *testing.T, m machine.Mount) {
	mountAt = func(string) (machine.Mount, error) { return m, nil }
	t.Cleanup(func() { mountAt = machine.MountAt })
}

func TestStrictGuardTakesOnlyTheNotedData(t *testing.T) {
	g := served(t, Guard{Strict: true})
	want(t, g, "")
	must.OK(t, os.RemoveAll(g.Home))
	want(t, g, "has no data, but a broker has served from it before: mount its disk")
	fill(t, g.Home, 2)
	want(t, g, "has the data of another broker")
	fill(t, g.Home, 1) // a restore
	want(t, g, "")
}

func TestLinksLeadToTheSameNote(t *testing.T) {
	g, link := served(t, Guard{Strict: true}), filepath.Join(t.TempDir(), "link")
	must.OK(t, os.Symlink(filepath.Dir(g.Home), link))
	real := g.Home
	must.OK(t, os.RemoveAll(real))
	g.Home = filepath.Join(link, "data")
	want(t, g, "has no data")

	fill(t, real, 1)
	must.OK(t, g.Note())
	must.OK(t, os.Remove(link)) // it was on the disk that is missing
	r := g.Check(true)
	if r == nil {
		t.Fatal("the guard accepts the path without its link")
	}
	for _, file := range r.Notes {
		must.OK(t, os.Remove(file))
	}
	want(t, g, "")
}

func TestServiceIsGuardedWhateverItsDirectories(t *testing.T) {
	g := served(t, Guard{Strict: true, Service: "/var/lib/millrace"})
	old := g.Home
	g.Home = t.TempDir()
	want(t, g, "has served from "+old+" before: name that directory in log.dirs")
	fill(t, g.Home, 1) // a move
	want(t, g, "")
}

func TestFirstStartOfAServiceHeedsTheNotesOfThePreviousRelease(t *testing.T) {
	g := &Guard{Dir: t.TempDir(), Strict: true, Home: t.TempDir()}
	g.Service = g.Home
	want(t, g, "")
	must.OK(t, os.WriteFile(g.file("/srv/data"), []byte("/srv/data\n"), 0o600))
	want(t, g, "has served from /srv/data before: name that directory in log.dirs")
	fill(t, g.Home, 1) // the note is another service's
	want(t, g, "")
}

func TestFormerHomeAmongTheOtherDirectories(t *testing.T) {
	g := served(t, Guard{Strict: true})
	g.Home, g.More = t.TempDir(), []string{g.Home}
	fill(t, g.Home, 2)
	want(t, g, "has served from "+g.More[0])
	must.OK(t, g.Note()) // the node has joined again
	want(t, g, "")
}

func TestNoteWithoutAnIDRefusesOnlyAnEmptyDirectory(t *testing.T) {
	g := served(t, Guard{Strict: true})
	must.OK(t, os.WriteFile(g.file(g.Home), []byte(g.Home+"\n"), 0o600))
	want(t, g, "")
	must.OK(t, os.RemoveAll(g.Home))
	want(t, g, "has no data, but")
}

func TestDefaultGuardRefusesOnlyOnAnotherFileSystem(t *testing.T) {
	disk, root := machine.Mount{Point: "/mnt", Born: 1}, machine.Mount{Point: "/"}
	for _, c := range []struct {
		before, after machine.Mount
		refusal       string
	}{
		{disk, disk, ""},
		{disk, machine.Mount{Point: "/mnt"}, ""},
		{disk, root, ": mount its disk"},
		{disk, machine.Mount{Point: "/mnt", Born: 2}, ": mount its disk"},
		{root, disk, ": unmount the disk that hides it"},
	} {
		mountEverywhere(t, c.before)
		g := served(t, Guard{})
		mountEverywhere(t, c.after)
		if c.after == root {
			want(t, g, "may be an old copy: mount that disk") // it was copied to the disk, which was then mounted over it
		} else {
			want(t, g, "") // the data has moved along
		}
		fill(t, g.Home, 2)
		want(t, g, c.refusal)
		must.OK(t, os.RemoveAll(g.Home))
		want(t, g, c.refusal)
	}
}

func TestDirectoryInMemoryMayBeGoneAfterAReboot(t *testing.T) {
	mountEverywhere(t, machine.Mount{Point: "/tmp", Born: 2})
	defer func(own func() (string, error)) { bootID = own }(bootID)
	bootID = func() (string, error) { return "now", nil }
	for boot, changed := range map[string]bool{"now": true, "earlier": false} {
		if n := (note{Mount: machine.Mount{Point: "/tmp", Born: 1}, Boot: boot}); n.diskChanged() != changed {
			t.Errorf("a note of the boot %q: %t", boot, !changed)
		}
	}
}

func TestOnlyNotesOfDeletedDirectoriesAreRemoved(t *testing.T) {
	mountEverywhere(t, machine.Mount{Point: "/mnt"})
	g := served(t, Guard{})
	unmounted := g.Home
	mountEverywhere(t, machine.Mount{Point: "/"})
	must.OK(t, os.RemoveAll(unmounted))
	kept, deleted, last := t.TempDir(), t.TempDir(), t.TempDir()
	for _, g.Home = range []string{kept, deleted, last} {
		must.OK(t, os.RemoveAll(deleted))
		fill(t, g.Home, 1)
		must.OK(t, g.Note())
	}
	for dir, stays := range map[string]bool{unmounted: true, kept: true, deleted: false, last: true} {
		if _, found := readNote(g.file(dir)); found != stays {
			t.Errorf("%s has a note: %t", dir, found)
		}
	}
}
