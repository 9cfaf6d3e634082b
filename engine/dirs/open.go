package dirs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"millrace/engine"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// errEmptyPath is why a path is not in use before Grow.
var errEmptyPath = errors.New("it is empty, and becomes a data directory at the first start after: millrace cluster finalize")

// Open finds the directories of a node at some paths and recovers them. It fails if the home cannot be opened, or if a path
// has the directory of another broker. Any other directory that cannot be opened is offline.
func Open(o Options) (*Dirs, error) {
	d := newDirs(o)
	sites := survey(o.Paths, func(path string) disk.FS { return d.engineOptions(path).FS }, d.patience())
	home, err := findHome(sites)
	if err != nil {
		return nil, err
	}
	d.fs, d.failed = home.fs, d.engineOptions(home.path).OnFailed
	d.home = d.add(home.meta.DirectoryID, home.path, format.DirInUse)
	d.home.listed = true
	if err := d.readTable(home, sites); err != nil {
		return nil, d.home.wrap(err)
	}
	if err := d.recover(d.locate(sites)); err != nil {
		return nil, d.abort(err)
	}
	d.findLogs()
	d.findOldCopies()
	if err := d.mark(); err != nil && !noSpace(err) {
		return nil, d.abort(err)
	}
	for _, dir := range d.list {
		if dir.why != nil && (dir.condition == Missing || dir.condition == Failed) {
			dir.logOffline()
		}
	}
	return d, nil
}

func (d *Dirs) engineOptions(path string) engine.Options {
	var o engine.Options
	if d.o.Engine != nil {
		o = d.o.Engine(path)
	}
	if o.Dir = path; o.FS == nil {
		o.FS = disk.OS()
	}
	if o.OnFailed == nil {
		o.OnFailed = func(error) {}
	}
	return o
}

// patience is how long Open waits for a first answer of a disk. A simulation waits without end, and needs no goroutine for it.
func (d *Dirs) patience() time.Duration {
	if d.o.Simulation != nil && !d.o.impatient {
		return 0
	}
	return callPatience
}

// probe returns an error if a directory's disk hangs. Reads may come from the page cache, so it opens a file for writing, which
// a frozen file system holds up, and flushes. Other errors are left to the engine, which reports them better.
func (d *Dirs) probe(fsys disk.FS, path string) error {
	if d.patience() == 0 {
		return nil
	}
	_, err := within(d.patience(), func() error {
		lock, err := hold(fsys, path)
		if err != nil {
			return err
		}
		return errors.Join(lock.Close(), fsys.SyncDir(path))
	})
	return err
}

// abort closes the engines after a failed Open, and returns why.
func (d *Dirs) abort(why error) error {
	for _, dir := range d.opened() {
		if d.o.Simulation != nil {
			dir.e.Abandon()
		} else {
			_ = dir.e.Close(context.Background()) // nothing was appended
		}
	}
	return why
}

// readTable adds the directories and entries of the home's table. A table counts once the home has the feature bit: before
// that an older version may have run.
func (d *Dirs) readTable(home *site, sites []site) error {
	t, err := format.ReadTable(d.fs, filepath.Join(home.path, format.TableName))
	several := home.meta.Features&format.SeveralDirs != 0 || err == nil && len(t.Dirs) > 1
	switch {
	case !several || !home.used():
		return nil
	case err == nil && t.Dirs[0].ID == d.home.id:
		d.load(t)
		return nil
	case err == nil:
		err = errors.New("it is the table of another directory")
	case !errors.Is(err, format.ErrBadTable) && !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if i := slices.IndexFunc(sites, func(s site) bool { return !s.used() }); i >= 0 {
		return fmt.Errorf("%w; it is made again if every path of log.dirs has a data directory, but %s has none: mount it, or leave it out", err, sites[i].path)
	}
	d.o.Logger.Error("the table of data directories is made again from their logs", "dir", home.path, "reason", err)
	d.tabled, d.rebuilt, d.dirty = true, true, true
	for _, s := range sites {
		if s.path != home.path {
			d.add(s.meta.DirectoryID, s.path, format.DirSuspect).unlisted = true
		}
	}
	return nil
}

func (d *Dirs) byID(id format.ID) *Dir {
	if i := slices.IndexFunc(d.list, func(dir *Dir) bool { return dir.id == id }); i >= 0 {
		return d.list[i]
	}
	return nil
}

// locate gives each directory its path, adds the paths that have none, and returns the directories to recover.
func (d *Dirs) locate(sites []site) (found []*Dir) {
	var rest []site
	for _, s := range sites {
		dir := d.byID(s.meta.DirectoryID)
		if dir == nil && s.used() && s.meta.Home == format.AnyHome {
			dir = d.add(s.meta.DirectoryID, s.path, format.DirSuspect)
			dir.unlisted, d.tabled, d.dirty = true, true, true
		}
		switch {
		case s.path == d.home.path:
		case !s.used(), dir == nil, dir.state == format.DirRemoved:
			rest = append(rest, s)
		default:
			d.dirty = d.dirty || dir.path != s.path
			dir.path, dir.listed = s.path, true
			found = append(found, dir)
		}
	}
	for _, s := range rest {
		d.addUnused(s)
	}
	// A directory without replicas leaves the node when its path leaves log.dirs.
	d.list = slices.DeleteFunc(d.list, func(dir *Dir) bool {
		gone := !dir.listed && dir.replicas == 0 && dir.state != format.DirRemoved && !d.isTarget(dir)
		d.dirty = d.dirty || gone
		return gone
	})
	return found
}

// addUnused adds a path at which none of the table's directories was found.
func (d *Dirs) addUnused(s site) {
	why := s.err
	switch {
	case s.empty:
		why = errEmptyPath
	case s.used() && d.byID(s.meta.DirectoryID) != nil:
		why = errors.New("its directory was given up with millrace disk remove: empty it to use the disk again")
	case s.used():
		why = errUnlisted
	}
	missing := slices.IndexFunc(d.list, func(dir *Dir) bool { return dir.path == s.path && !dir.listed && dir.state != format.DirRemoved })
	if missing >= 0 && !s.used() {
		dir := d.list[missing]
		if dir.listed, dir.why = true, why; s.empty {
			dir.why = errors.New("its path is empty")
		}
		return
	}
	dir := d.add(format.ID{}, s.path, "")
	dir.listed, dir.condition, dir.why = true, Unused, why
}

// errUnlisted is why a directory that names the home is not in use before Grow: a crash came before the table listed it.
var errUnlisted = errors.New("the table of data directories does not list it")

// recover opens the home and some other directories.
func (d *Dirs) recover(others []*Dir) error {
	found := append([]*Dir{d.home}, others...)
	d.each(found, func(dir *Dir) {
		if err := d.openEngine(dir); err != nil {
			dir.condition, dir.why = Failed, advise(err)
		}
	})
	for _, dir := range found {
		if dir.why != nil && (dir.IsHome() || dir.unlisted) {
			return dir.wrap(dir.why)
		}
	}
	return nil
}

// mark writes the table if the node has one, and then makes the meta file of each directory say so.
func (d *Dirs) mark() error {
	if err := d.flush(); err != nil || !d.tabled {
		return err
	}
	for _, dir := range d.opened() {
		var err error
		switch {
		case dir.IsHome():
			err = dir.e.MarkSeveralDirs(format.ID{})
		case dir.unlisted:
			err = dir.e.MarkSeveralDirs(d.home.id)
		}
		if err != nil {
			return dir.wrap(err)
		}
	}
	return nil
}

// openEngine recovers or formats a directory, and brings it online.
func (d *Dirs) openEngine(dir *Dir) (err error) {
	o := d.engineOptions(dir.path)
	if !dir.IsHome() {
		if err := d.probe(o.FS, dir.path); err != nil {
			return err
		}
		if o.OnFailed = func(err error) { dir.goOffline(Failed, err) }; !dir.unlisted {
			o.Home = d.home.id
		}
		if _, total, err := o.FS.Statfs(dir.path); err == nil { // the sizes are those for the home's disk
			o.WALBytes = max(min(o.WALBytes, total/16/int64(max(o.Shards, 1))), min(o.WALBytes, 4*o.WALFileBytes))
		}
	}
	var e *engine.Engine
	if d.o.Simulation != nil {
		e, err = engine.OpenSimulated(o, *d.o.Simulation)
	} else {
		e, err = engine.Open(o)
	}
	if err != nil {
		return err
	}
	if d.o.Simulation == nil && !dir.IsHome() {
		e.AttendReads(dir.attend)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if dir.id == (format.ID{}) {
		dir.id = e.DirectoryID()
	}
	dir.e, dir.why = e, nil
	return nil
}

// Grow makes directories of the empty paths, unless a known directory is missing. allowed says that no version which knows
// only one directory can come back. It logs each path that stays unused. Grow blocks, and must be called before Start.
func (d *Dirs) Grow(allowed bool) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	missing := slices.IndexFunc(d.list, func(dir *Dir) bool { return dir.why != nil && dir.condition == Missing })
	var fresh []*Dir
	for _, dir := range d.list {
		switch {
		case dir.why == errEmptyPath && allowed && missing >= 0:
			dir.leaveUnused(fmt.Errorf("it is empty, and may be the mount point of the missing directory %s", d.list[missing].id))
		case (dir.why == errEmptyPath || dir.why == errUnlisted) && allowed:
			fresh = append(fresh, dir)
		}
	}
	if err := d.join(fresh); err != nil {
		return err
	}
	for _, dir := range d.list {
		if dir.why != nil && dir.condition == Unused {
			d.o.Logger.Warn("path of log.dirs is not used", "dir", dir.path, "reason", advise(dir.why))
		}
	}
	return nil
}

// ReadOnlyAdvice says what to do about a data directory on a filesystem that is read-only.
const ReadOnlyAdvice = "check that its disk is mounted; under systemd, the unit also needs the directory in ReadWritePaths= (millrace doctor --service checks that)"

// advise adds the next step to an error of a read-only filesystem.
func advise(err error) error {
	if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w; %s", err, ReadOnlyAdvice)
	}
	return err
}

// join formats some paths and adds them to the table. Before the first one, the table lists all logs of the home, and the
// home gets the feature bit.
func (d *Dirs) join(fresh []*Dir) error {
	fresh = slices.DeleteFunc(fresh, func(dir *Dir) bool {
		err := disk.MkdirAllDurable(d.engineOptions(dir.path).FS, dir.path, disk.DirPerm)
		if err != nil {
			dir.leaveUnused(err)
		}
		return err != nil
	})
	if len(fresh) == 0 {
		return nil
	}
	d.tabled, d.dirty = true, true
	if err := d.mark(); noSpace(err) {
		for _, dir := range fresh {
			dir.leaveUnused(fmt.Errorf("the home directory has no room for the table: %w", err))
		}
		return nil
	} else if err != nil {
		return err
	}
	d.each(fresh, d.format)
	d.dirty = true
	return d.flushIfRoom()
}

// format opens a path as a new directory. One that has logs already is left alone: their partitions may have begun anew.
func (d *Dirs) format(dir *Dir) {
	err := d.openEngine(dir)
	if err == nil && len(dir.e.Logs()) > 0 {
		err = errors.Join(fmt.Errorf("%w, and it has logs: empty it to use the disk again", errUnlisted), dir.e.Close(context.Background()))
	} else if err == nil {
		if err = dir.e.SetClusterID(d.home.e.ClusterID()); err != nil {
			err = errors.Join(err, dir.e.Close(context.Background()))
		}
	}
	if err != nil {
		dir.leaveUnused(err)
		return
	}
	d.setState(dir, format.DirInUse)
	d.o.Logger.Info("data directory added", "dir", dir.path, "id", dir.id.String())
}

func (dir *Dir) leaveUnused(why error) {
	dir.all.mu.Lock()
	defer dir.all.mu.Unlock()
	dir.id, dir.e, dir.why = format.ID{}, nil, why
}
