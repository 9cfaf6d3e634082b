package dirs

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// entry returns the entry of a replica, or nil. changing or mu must be held.
func (d *Dirs) entry(k Key) *entry { return d.entries[k.Topic][k.Partition] }

// put sets the entry of a replica; nil deletes it. changing and mu must be held.
func (d *Dirs) put(k Key, e *entry) {
	if old := d.entry(k); old != nil {
		d.endMove(k, old)
		old.dir.replicas--
	}
	d.dirty = true
	if e == nil {
		if delete(d.entries[k.Topic], k.Partition); len(d.entries[k.Topic]) == 0 {
			delete(d.entries, k.Topic)
		}
		return
	}
	if d.entries[k.Topic] == nil {
		d.entries[k.Topic] = map[int32]*entry{}
	}
	d.entries[k.Topic][k.Partition] = e
	e.dir.replicas++
	if e.pending {
		d.pending = append(d.pending, e)
	}
}

// keys returns the replicas whose entries match, in order. changing or mu must be held.
func (d *Dirs) keys(match func(*entry) bool) (keys []Key) {
	for topic, partitions := range d.entries {
		for partition, e := range partitions {
			if match(e) {
				keys = append(keys, Key{topic, partition})
			}
		}
	}
	slices.SortFunc(keys, Key.Compare)
	return keys
}

func (d *Dirs) setState(dir *Dir, state format.DirState) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dirty = d.dirty || dir.state != state
	dir.state = state
}

// load takes the directories and entries of a table, during Open.
func (d *Dirs) load(t *format.Table) {
	for i, row := range t.Dirs {
		dir := d.home
		if i > 0 {
			dir = d.add(row.ID, row.Path, row.State)
		}
		if row.State == format.DirRemoved {
			dir.condition, dir.why = Removed, errors.New("it was given up with millrace disk remove")
		}
		for topic, partitions := range row.Replicas {
			for _, partition := range partitions {
				d.put(Key{topic, partition}, &entry{dir: dir})
			}
		}
	}
	for i, row := range t.Dirs {
		for topic, partitions := range row.Future {
			for _, partition := range partitions {
				if k := (Key{topic, partition}); d.entry(k) != nil && d.entry(k).dir != d.list[i] && d.entry(k).move == nil {
					d.entry(k).move, d.moves = &move{to: d.list[i]}, append(d.moves, k)
				}
			}
		}
	}
	slices.SortFunc(d.moves, Key.Compare)
	d.tabled, d.rebuilt, d.dirty = true, t.Rebuilt, t.Dirs[0].Path != d.home.path
}

// table returns the table as it is now. mu must be held.
func (d *Dirs) table() *format.Table {
	t := &format.Table{Format: format.TableVersion, Rebuilt: d.rebuilt}
	rows := map[*Dir]int{}
	for _, dir := range d.list {
		if dir.id != (format.ID{}) {
			rows[dir] = len(t.Dirs)
			t.Dirs = append(t.Dirs, format.TableDir{
				ID: dir.id, Path: dir.path, State: dir.state, Replicas: map[format.ID][]int32{}, Future: map[format.ID][]int32{},
			})
		}
	}
	for _, k := range d.keys(func(*entry) bool { return true }) {
		e := d.entry(k)
		replicas := t.Dirs[rows[e.dir]].Replicas
		replicas[k.Topic] = append(replicas[k.Topic], k.Partition)
		if e.move != nil {
			future := t.Dirs[rows[e.move.to]].Future
			future[k.Topic] = append(future[k.Topic], k.Partition)
		}
	}
	return t
}

// flush writes the table if it has changed, and lets the logs of pending entries be served. An error other than a full
// disk ends the node's service. changing must be held.
func (d *Dirs) flush() error {
	d.mu.Lock()
	write := d.dirty && d.tabled
	d.dirty = false
	d.mu.Unlock()
	var err error
	if write {
		d.mu.RLock()
		t := d.table()
		d.mu.RUnlock()
		err = disk.WriteFileAtomic(d.fs, filepath.Join(d.home.path, format.TableName), t.Encode())
	}
	d.mu.Lock()
	if d.dirty = d.dirty || err != nil; err == nil {
		for _, e := range d.pending {
			e.pending = false
		}
		d.pending = nil
	}
	d.mu.Unlock()
	if err == nil {
		return nil
	}
	if err = d.home.wrap(fmt.Errorf("table of data directories: %w", err)); !noSpace(err) {
		d.failed(err)
	}
	return err
}

// flushIfRoom is flush where a full disk may delay the table: Tidy tries again.
func (d *Dirs) flushIfRoom() error {
	if err := d.flush(); !noSpace(err) {
		return err
	}
	return nil
}

func noSpace(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
