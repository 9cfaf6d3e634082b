package dirs

import (
	"millrace/engine"
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// Stop is how the node's last process ended.
type Stop uint8

// The ways in which a process ends.
const (
	CleanStop Stop = iota // Close returned nil
	Killed                // the kernel has run since, so completed writes are still there
	PowerLost             // records that were not flushed may be gone
)

// Losses are the replicas that may lack records which they acknowledged. They must leave ISR and ELR before Registered.
type Losses struct {
	// Damaged are replicas whose log is quarantined, repaired or gone, or whose directory was given up or is an old copy.
	Damaged []Key
	// Unflushed are replicas that acknowledged records before their flush, in directories that may have lost those.
	// UnflushedUnknown: one of these directories does not say which they are.
	Unflushed        []Key
	UnflushedUnknown bool
	// Unknown: there may be lost replicas of which no trace is left, so every replica that Has does not know is one.
	Unknown bool
}

// Losses returns what the node's registration must report. It also stores, for each directory that is not there, how the
// last process ended: the note of this registration will not hold for them. It blocks.
func (d *Dirs) Losses(last Stop) (Losses, error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	d.mu.Lock()
	losses, flush := Losses{Unknown: d.rebuilt}, d.flushIfRoom
	if !disabledrules.RemovedStaysInSync {
		losses.Damaged = d.keys((*entry).lost)
	}
	losses.Damaged = append(losses.Damaged, d.keys((*entry).inOldCopy)...)
	for _, dir := range d.list {
		switch {
		case dir.e != nil:
			d.addLosses(&losses, dir, last == PowerLost && dir.state != format.DirParked || dir.state == format.DirSuspect)
		case dir.state != format.DirInUse:
		case last == CleanStop || disabledrules.AbsenceForgiven:
			dir.state, d.dirty, flush = format.DirParked, true, d.flush
		default:
			dir.state, d.dirty, flush = format.DirSuspect, true, d.flush
		}
	}
	d.mu.Unlock()
	return losses, flush()
}

// lost reports whether the entry's log will not come back.
func (e *entry) lost() bool {
	return e.log == nil && (e.dir.e != nil || e.dir.state == format.DirRemoved)
}

// addLosses adds what the recovery of one directory has found. Second copies do not count. mu must be held.
func (d *Dirs) addLosses(losses *Losses, dir *Dir, powerLost bool) {
	add := func(to *[]Key, k Key) {
		if e := d.entry(k); e != nil && e.dir == dir {
			*to = append(*to, k)
		}
	}
	found := dir.e.Recovery()
	for _, q := range found.Quarantined {
		add(&losses.Damaged, Key{q.TopicID, q.Partition})
	}
	for _, l := range found.Repaired {
		add(&losses.Damaged, KeyOf(l))
	}
	losses.Unknown = losses.Unknown || damaged(found)
	if !powerLost {
		return
	}
	losses.UnflushedUnknown = losses.UnflushedUnknown || !found.UnflushedKnown
	for _, l := range found.Unflushed {
		add(&losses.Unflushed, KeyOf(l))
	}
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
