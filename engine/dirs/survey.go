package dirs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// ErrSeveralHomes means that the paths have the data of more than one broker.
var ErrSeveralHomes = errors.New("name only the directories of this broker")

// site is what a path holds. It is read without the directory's lock.
type site struct {
	path  string
	fs    disk.FS
	meta  format.Meta
	empty bool  // no broker has used the path
	err   error // why it is not known what the path holds
}

func look(fsys disk.FS, path string) site {
	s := site{path: path, fs: fsys}
	s.meta, s.err = format.ReadMeta(fsys, filepath.Join(path, format.MetaName))
	switch {
	case errors.Is(s.err, fs.ErrNotExist) && !s.hasLogs() && !s.has(format.MetaCopyName):
		s.empty, s.err = true, nil
	case s.err != nil:
		s.err = fmt.Errorf("its meta file cannot be read: %w", s.err)
	}
	return s
}

func (s *site) has(name string) bool {
	_, err := s.fs.Stat(filepath.Join(s.path, name))
	return err == nil
}

func (s *site) hasLogs() bool {
	names, _ := s.fs.ReadDir(filepath.Join(s.path, format.LogsName))
	return len(names) > 0
}

func (s *site) used() bool { return !s.empty && s.err == nil }

// survey looks at each path once. With several paths, it gives up on one that has not answered after patience, unless that
// is 0.
func survey(paths []string, fsOf func(path string) disk.FS, patience time.Duration) (sites []site) {
	if len(paths) == 1 {
		patience = 0
	}
	for _, path := range paths {
		abs := absolute(path)
		if slices.ContainsFunc(sites, func(s site) bool { return s.path == abs }) {
			continue
		}
		fsys := fsOf(abs)
		s, err := within(patience, func() site { return look(fsys, abs) })
		if err != nil {
			s = site{path: abs, fs: fsys, err: err}
		}
		sites = append(sites, s)
	}
	return sites
}

// within returns the result of f, or an error if f has not returned after patience; f goes on then. A patience of 0 has no end.
func within[T any](patience time.Duration, f func() T) (result T, err error) {
	if patience == 0 {
		return f(), nil
	}
	done := make(chan T, 1)
	go func() { done <- f() }()
	limit := time.NewTimer(patience) // the disk needs real time
	defer limit.Stop()
	select {
	case result = <-done:
		return result, nil
	case <-limit.C:
		return result, fmt.Errorf("its disk has not answered for %v", patience)
	}
}

// FindHome returns the path of the home among those of a node, as it was given. For a new node that is the first.
func FindHome(paths []string) (string, error) {
	if len(paths) == 0 {
		return "", errors.New("no data directory is named")
	}
	home, err := findHome(survey(paths, func(string) disk.FS { return disk.OS() }, callPatience))
	if err != nil {
		return "", err
	}
	return paths[slices.IndexFunc(paths, func(path string) bool { return absolute(path) == home.path })], nil
}

// findHome returns the site of the home. It refuses sites that do not belong together.
func findHome(sites []site) (*site, error) {
	var home *site
	for i := range sites {
		s := &sites[i]
		if !s.used() {
			continue
		}
		if j := slices.IndexFunc(sites[:i], func(o site) bool { return o.used() && o.meta.DirectoryID == s.meta.DirectoryID }); j >= 0 {
			return nil, fmt.Errorf("%s and %s are the same data directory (%s), or one is a copy of the other: %w", sites[j].path, s.path, s.meta.DirectoryID, ErrSeveralHomes)
		}
		switch {
		case s.meta.Home != format.ID{}:
		case home == nil, s.lists(home):
			home = s
		case !home.lists(s):
			return nil, fmt.Errorf("both %s and %s have the data of a broker of their own: %w", home.path, s.path, ErrSeveralHomes)
		}
	}
	if home == nil {
		return newHome(sites)
	}
	for _, s := range sites {
		if s.used() && s.meta.Home != (format.ID{}) && (s.meta.NodeID != home.meta.NodeID || s.meta.Home != home.meta.DirectoryID && s.meta.Home != format.AnyHome) {
			return nil, fmt.Errorf("%s belongs to node %d with the home directory %s, but %s is the home directory %s of node %d: %w",
				s.path, s.meta.NodeID, s.meta.Home, home.path, home.meta.DirectoryID, home.meta.NodeID, ErrSeveralHomes)
		}
	}
	return home, nil
}

// lists reports whether s has a table with o in it. A repair that had to make o's meta file again does not know its home.
func (s *site) lists(o *site) bool {
	t, err := format.ReadTable(s.fs, filepath.Join(s.path, format.TableName))
	return err == nil && slices.ContainsFunc(t.Dirs[1:], func(d format.TableDir) bool { return d.ID == o.meta.DirectoryID })
}

// newHome returns the site for the home of a new node, unless the sites show that the node has one.
func newHome(sites []site) (*site, error) {
	if len(sites) == 1 && !sites[0].used() {
		return &sites[0], nil // the engine reports what is wrong with it
	}
	var unreadable error
	for _, s := range sites {
		if s.err != nil && unreadable == nil {
			unreadable = fmt.Errorf("%s may be the home directory, but %w; see: millrace log repair", s.path, s.err)
		}
	}
	for _, s := range sites {
		if s.used() && s.meta.Home != format.AnyHome {
			return nil, cmp.Or(unreadable, fmt.Errorf("%s is one of several data directories of node %d, and none of the paths has their home directory (%s), which holds the metadata: "+
				"mount its disk and name it in log.dirs; if it is lost, see: millrace disk adopt", s.path, s.meta.NodeID, s.meta.Home))
		}
	}
	if unreadable != nil {
		return nil, unreadable
	}
	if i := slices.IndexFunc(sites, func(s site) bool { return s.empty }); i >= 0 {
		return &sites[i], nil
	}
	return nil, fmt.Errorf("%s waits for a new home directory: add an empty one to log.dirs", sites[0].path)
}
