package dirs

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// A directory that was reverted to a snapshot or restored from a backup has the right id and sound logs, but lacks records
// that the node has acknowledged. Its stamp shows that: it is raised after each registration, every stampInterval, and at
// Close.
//
// Invariant: a directory's stamp is durable before the home has it. So no crash and no failed write makes a directory look old.

const stampInterval = 30 * time.Second

// stamps is the state of the stamps of a node.
type stamps struct {
	mu sync.Mutex // held while they are raised, which does I/O
	// known has the highest stamp of each directory that is durable there or in the home.
	known format.Stamps
	// raising is set by Registered. Before that, a new stamp would hide an old copy from the next start.
	raising bool
}

func (dir *Dir) stampsFile() (disk.FS, string) {
	return dir.all.engineOptions(dir.path).FS, filepath.Join(dir.path, format.StampsName)
}

// findOldCopies compares the stamps of the directories with those in the home, during Open.
func (d *Dirs) findOldCopies() {
	d.stamps.known = format.Stamps{}
	if !d.tabled {
		return
	}
	recorded, err := format.ReadStamps(d.home.stampsFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.o.Logger.Warn("an old copy of a data directory would not be noticed at this start", "dir", d.home.path, "error", err)
	}
	for _, dir := range d.list[1:] {
		if stamp, ok := recorded[dir.id]; ok {
			d.stamps.known[dir.id] = stamp
		}
	}
	for _, dir := range d.opened()[1:] {
		own, err := Call(dir, func() (format.Stamps, error) { return format.ReadStamps(dir.stampsFile()) })
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.o.Logger.Warn("an old copy of a data directory would not be noticed at this start", "dir", dir.path, "error", err)
			continue
		}
		d.stamps.known[dir.id] = max(own[dir.id], recorded[dir.id])
		if dir.oldCopy = own[dir.id] < recorded[dir.id] && !disabledrules.OldCopyTrusted; dir.oldCopy {
			d.o.Logger.Error("data directory is an old copy: records that were written since are missing from it; in a cluster, its replicas leave "+
				"their ISRs and copy these records from other nodes", "dir", dir.path, "replicas", dir.replicas)
		}
	}
}

// beginStamps raises the stamps for the first time. The cluster must know of the old copies.
func (d *Dirs) beginStamps() {
	d.stamps.mu.Lock()
	d.stamps.raising = true
	d.stamps.mu.Unlock()
	d.raiseStamps()
}

// raiseStamps gives a new stamp to each directory that is online, and records these in the home. An error only leaves an older
// stamp in place, and the engines report failing disks. It blocks.
func (d *Dirs) raiseStamps() {
	s := &d.stamps
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.raising {
		return
	}
	before := maps.Clone(s.known)
	for _, dir := range d.opened()[1:] {
		next := format.Stamps{dir.id: s.known[dir.id] + 1}
		if dir.Do(func() error { return dir.writeStamps(next) }) == nil {
			s.known[dir.id]++
		}
	}
	if !maps.Equal(before, s.known) {
		_ = d.home.writeStamps(s.known)
	}
}

func (dir *Dir) writeStamps(stamps format.Stamps) error {
	fsys, path := dir.stampsFile()
	return disk.WriteFileAtomic(fsys, path, stamps.Encode())
}

// endStamps raises the stamps for the last time. The files get a later time of modification, because rsync skips a file whose
// size and time, in whole seconds, it has seen before.
func (d *Dirs) endStamps() {
	d.raiseStamps()
	d.stamps.mu.Lock()
	defer d.stamps.mu.Unlock()
	d.stamps.raising = false
	for _, dir := range d.opened() {
		if fsys, path := dir.stampsFile(); fsys == disk.OS() && d.Several() {
			_ = dir.Do(func() error { disk.SetModified(path, time.Now().Add(time.Second)); return nil }) // the clock of the filesystem
		}
	}
}

// keepStamps raises the stamps until Close.
func (d *Dirs) keepStamps() {
	tick := time.NewTicker(stampInterval) // snapshots are taken in real time
	defer tick.Stop()
	for {
		select {
		case <-d.quit:
			return
		case <-tick.C:
			d.raiseStamps()
		}
	}
}

// inOldCopy reports whether the entry's log is in a directory that was found to be an old copy.
func (e *entry) inOldCopy() bool { return e.log != nil && e.dir.oldCopy }
