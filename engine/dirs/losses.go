package dirs

import (
	"millrace/engine"
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// Losses are the replicas that may lack records which they acknowledged. They must leave ISR and ELR before Registered.
type Losses struct {
	// Damaged are replicas whose log is quarantined, repaired or gone, or whose directory was given up or is an old copy.
	Damaged []Key
	// Unknown: there may be lost replicas of which no trace is left, so every replica that Has does not know is one.
	Unknown bool
}

// Losses returns what the node's registration must report. It blocks.
func (d *Dirs) Losses() (Losses, error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	d.mu.Lock()
	losses := Losses{Unknown: d.rebuilt}
	if !disabledrules.RemovedStaysInSync {
		losses.Damaged = d.keys((*entry).lost)
	}
	losses.Damaged = append(losses.Damaged, d.keys((*entry).inOldCopy)...)
	for _, dir := range d.list {
		if dir.e != nil {
			d.addLosses(&losses, dir)
		}
	}
	d.mu.Unlock()
	return losses, d.flushIfRoom()
}

// lost reports whether the entry's log will not come back.
func (e *entry) lost() bool {
	return e.log == nil && (e.dir.e != nil || e.dir.state == format.DirRemoved)
}

// addLosses adds what the recovery of one directory has found. Second copies do not count. mu must be held.
func (d *Dirs) addLosses(losses *Losses, dir *Dir) {
	add := func(k Key) {
		if e := d.entry(k); e != nil && e.dir == dir {
			losses.Damaged = append(losses.Damaged, k)
		}
	}
	found := dir.e.Recovery()
	for _, q := range found.Quarantined {
		add(Key{q.TopicID, q.Partition})
	}
	for _, l := range found.Repaired {
		add(KeyOf(l))
	}
	losses.Unknown = losses.Unknown || damaged(found)
}

func damaged(r engine.RecoveryReport) bool { return len(r.Damage)+len(r.Unknown) > 0 || r.SinceRepair }

// Registered must be called once the cluster has the registration with Losses, and before any log is served. Lost replicas
// continue with a second copy if there is one, and are otherwise forgotten, so that they begin anew. It blocks.
func (d *Dirs) Registered() error {
	d.changing.Lock()
	defer d.changing.Unlock()
	for _, dir := range d.opened() {
		if err := dir.Do(dir.e.ClearRepairNote); err != nil && dir.IsHome() {
			return err
		} else if err != nil {
			dir.goOffline(Failed, err)
		}
	}
	d.mu.Lock()
	for _, k := range d.keys((*entry).inOldCopy) {
		d.partial = append(d.partial, d.entry(k).log)
	}
	lost, flush := d.keys((*entry).lost), d.flushIfRoom
	for _, k := range lost {
		e := d.longestCopy(k)
		if d.put(k, e); e != nil {
			d.partial = append(d.partial, e.log)
		}
	}
	for _, dir := range d.list {
		if (dir.why == nil || dir.condition == Hanging) && dir.state != format.DirInUse {
			dir.state, d.dirty, flush = format.DirInUse, true, d.flush
		}
	}
	d.rebuilt, d.dirty = false, d.dirty || d.rebuilt
	d.mu.Unlock()
	if len(lost) > 0 {
		d.o.Logger.Warn("replicas whose log is lost start empty, or with the records of an unfinished move; followers copy the rest from their leaders", "replicas", len(lost))
	}
	d.beginStamps()
	return flush()
}
