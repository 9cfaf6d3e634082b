package dirs

import (
	"cmp"
	"errors"
	"slices"

	"millrace/engine"
	"millrace/internal/disabledrules"
)

// Log returns the log of a partition. It is nil if the node has none, or if the replica is offline; Has tells which.
func (d *Dirs) Log(topic engine.TopicID, partition int32) *engine.Log {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if e := d.entry(Key{topic, partition}); e != nil && e.served() {
		return e.log
	}
	return nil
}

// served reports whether the entry's log is in service. mu must be held.
func (e *entry) served() bool { return e.log != nil && !e.pending && e.dir.why == nil }

// Has reports whether the node has a replica of a partition, online or not.
func (d *Dirs) Has(k Key) bool { return d.Where(k) != nil }

// Where returns the directory of a replica, online or not; nil if the node has none.
func (d *Dirs) Where(k Key) *Dir {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if e := d.entry(k); e != nil {
		return e.dir
	}
	return nil
}

// Keys returns all replicas of the node, online or not, in order.
func (d *Dirs) Keys() []Key {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.keys(func(*entry) bool { return true })
}

// findLogs matches the recovered logs with the entries, during Open.
func (d *Dirs) findLogs() {
	for _, dir := range d.opened() {
		for _, l := range dir.e.Logs() {
			switch k, e := KeyOf(l), d.entry(KeyOf(l)); {
			case e == nil:
				d.put(k, d.longestCopy(k))
			case e.dir == dir:
				e.log = l
			}
		}
	}
	d.untidy = d.tabled
	for _, k := range slices.Clone(d.moves) {
		d.resumeMove(k)
	}
	if disabledrules.MissingBeginsEmpty {
		for _, k := range d.keys(func(e *entry) bool { return e.dir.e == nil }) {
			d.put(k, nil)
		}
	}
}

// longestCopy returns a new entry for the log of a partition with the greatest leader epoch and end; nil if no directory
// that is online has one. mu must be held.
func (d *Dirs) longestCopy(k Key) (best *entry) {
	for _, dir := range d.list {
		if dir.why != nil {
			continue
		}
		l := dir.e.Log(k.Topic, k.Partition)
		if l != nil && (best == nil || cmp.Or(cmp.Compare(l.LastEpoch(), best.log.LastEpoch()), cmp.Compare(l.AppendedEnd(), best.log.AppendedEnd())) > 0) {
			best = &entry{dir: dir, log: l, pending: d.tabled}
		}
	}
	return best
}

// CreateLogs places and creates the logs of replicas that the node does not have, and returns when they and their entries
// are durable. If the home has no room for the table, they are offline until Tidy has written it. It blocks.
func (d *Dirs) CreateLogs(specs []engine.LogSpec) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	for len(specs) > 0 {
		placed := d.place(specs)
		specs = nil // those whose directory goes offline are placed again
		for _, dir := range d.list {
			if err := d.create(dir, placed[dir]); errors.Is(err, ErrOffline) {
				specs = append(specs, placed[dir]...)
			} else if err != nil {
				return err
			}
		}
	}
	if disabledrules.ServeBeforeEntry {
		d.dirty = false
	}
	return d.flushIfRoom()
}

// create creates logs in one directory and gives them entries.
func (d *Dirs) create(dir *Dir, specs []engine.LogSpec) error {
	if len(specs) == 0 {
		return nil
	}
	logs, err := dir.createLogs(specs)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range logs {
		d.put(KeyOf(l), &entry{dir: dir, log: l, pending: true})
		delete(d.wishes, wish{l.Topic(), l.Partition()})
	}
	return err
}

// createLogs creates empty logs. It first drops copies of them that no entry names.
func (dir *Dir) createLogs(specs []engine.LogSpec) ([]*engine.Log, error) {
	return Call(dir, func() ([]*engine.Log, error) {
		var old []*engine.Log
		for _, spec := range specs {
			if l := dir.e.Log(spec.TopicID, spec.Partition); l != nil {
				old = append(old, l)
			}
		}
		if err := dir.e.DropLogs(old); err != nil {
			return nil, err
		}
		return dir.e.CreateLogs(specs)
	})
}

// place chooses a directory for each new replica: the wished one, else the one with the fewest replicas of its topic, then
// of all topics. It avoids directories that are filling. Full and cordoned ones are the last resort, and the home is always online.
func (d *Dirs) place(specs []engine.LogSpec) map[*Dir][]engine.LogSpec {
	var online []*Dir
	const filling, cordoned, full = 1, 2, 4
	avoid := map[*Dir]int{}
	for _, dir := range d.list {
		if !dir.online() {
			continue
		}
		online = append(online, dir)
		if dir.Full() {
			avoid[dir] += full
		}
		if dir.Cordoned() {
			avoid[dir] += cordoned
		}
		if d.Several() && dir.filling() {
			avoid[dir] += filling
		}
	}
	placed, ofTopic := map[*Dir][]engine.LogSpec{}, map[engine.TopicID]map[*Dir]int{}
	for _, spec := range specs {
		has := ofTopic[spec.TopicID]
		if has == nil {
			has = map[*Dir]int{}
			for _, e := range d.entries[spec.TopicID] {
				has[e.dir]++
			}
			ofTopic[spec.TopicID] = has
		}
		dir := d.wishes[wish{spec.Topic, spec.Partition}]
		if !slices.Contains(online, dir) || avoid[dir] > filling {
			dir = slices.MinFunc(online, func(a, b *Dir) int {
				return cmp.Or(avoid[a]-avoid[b], has[a]-has[b], a.replicas+len(placed[a])-b.replicas-len(placed[b]))
			})
		}
		has[dir]++
		placed[dir] = append(placed[dir], spec)
	}
	return placed
}

// DropLogs deletes replicas: first their entries, then their logs in every directory. A directory that is offline drops
// its logs when it is back. It blocks.
func (d *Dirs) DropLogs(keys []Key) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	d.mu.Lock()
	for _, k := range keys {
		d.put(k, nil)
	}
	d.mu.Unlock()
	// On a full home the logs go first, because that may make the room. A crash then leaves entries that count as lost.
	if err := d.flushIfRoom(); err != nil {
		return err
	}
	for _, dir := range d.opened() {
		var logs []*engine.Log
		for _, k := range keys {
			if l := dir.e.Log(k.Topic, k.Partition); l != nil {
				logs = append(logs, l)
			}
		}
		if err := dir.drop(logs); err != nil {
			return err
		}
	}
	return nil
}

func (dir *Dir) drop(logs []*engine.Log) error {
	if len(logs) == 0 {
		return nil
	}
	if err := dir.Do(func() error { return dir.e.DropLogs(logs) }); !errors.Is(err, ErrOffline) {
		return err
	}
	return nil
}

// Tidy does what had to wait: it cancels moves whose directory has failed or has no room, writes the table, and drops logs that the table
// does not name. It must be called about ten times a second. It blocks.
func (d *Dirs) Tidy() error {
	d.changing.Lock()
	defer d.changing.Unlock()
	d.cancelFailedMoves()
	if err := d.flush(); noSpace(err) {
		return nil // the table's file may name other copies than the entries do
	} else if err != nil {
		return err
	}
	d.mu.Lock()
	untidy := d.untidy
	d.untidy = false
	d.mu.Unlock()
	if !untidy {
		return nil
	}
	for _, dir := range d.opened() {
		if err := dir.drop(d.leftOver(dir)); err != nil {
			return err
		}
	}
	return nil
}

// leftOver returns the logs of a directory whose replica is gone, and second copies of logs that are in service.
func (d *Dirs) leftOver(dir *Dir) []*engine.Log {
	logs := dir.e.Logs()
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.DeleteFunc(logs, func(l *engine.Log) bool {
		e := d.entry(KeyOf(l))
		return e != nil && (e.log == l || !e.served() || e.move != nil && e.move.log == l)
	})
}
