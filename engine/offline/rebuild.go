package offline

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/klauspost/crc32"

	"millrace/engine/format"
)

// A log loses its entry if a checkpoint without a copy is damaged, or its Create record before any checkpoint has it. This file finds
// those logs and their partitions; rebuild_entry.go makes the entries. The new entries are quarantined, so that the repair goes on as
// for any log whose records in the WAL are not applied.

// Partition is what the cluster's metadata knows of a partition.
type Partition struct {
	Topic   string
	TopicID [16]byte
	Number  int32
	// Run is that of the objects which have the offsets [RemoteStart, RemoteEnd) of a tiered partition.
	Run                    uint64
	RemoteStart, RemoteEnd int64
}

// partitionName identifies a partition among those that exist at one time.
type partitionName struct {
	topic  string
	number int32
}

// remains is what is left of a log whose entry may be lost.
type remains struct {
	shard  int
	folder string
	st     *checkedState // from an older entry, or from a Create record in an old WAL file
	older  *format.LogEntry
	hint   *format.LogEntry // from a damaged frame: any field may be wrong
	create *format.Row      // of a damaged Create record

	end     int64 // behind its last batch in the WAL
	dropped bool  // the WAL has its Drop record
}

// note adds a record of the WAL.
func (m *remains) note(r *format.Row) {
	switch r.Kind {
	case format.RecordCreate:
		m.create = r
	case format.RecordDrop:
		m.dropped = true
	case format.RecordAppend, format.RecordWhole, format.RecordInPlace:
		m.end = r.Base + int64(r.LastDelta) + 1
	default:
	}
}

// rebuildEntries gives the inspector the entries that can be rebuilt, and reports whether there are any. It writes nothing.
func (r *repair) rebuildEntries(c *checker) (bool, error) {
	found, err := c.findRemains()
	if err != nil || len(found) == 0 {
		return false, err
	}
	known := make(map[partitionName]Partition)
	if r.o.Partitions != nil {
		for _, p := range r.o.Partitions() {
			known[partitionName{p.Topic, p.Number}] = p
		}
	}
	owners := make(map[partitionName]*checkedState)
	for _, st := range c.sorted() {
		if !st.dropped {
			owners[partitionName{st.Topic, st.Partition}] = st
		}
	}
	r.x.rebuilt = make(map[int][][]byte)
	add := func(shard int, e *format.LogEntry) {
		r.x.rebuilt[shard] = append(r.x.rebuilt[shard], e.AppendTo(nil)[4:])
	}
	taken := make(map[partitionName]bool)
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(found))) { // of two logs of a partition the later one counts
		m := found[id]
		p, ok := m.identify(id, known)
		name := partitionName{p.Topic, p.Number}
		other := owners[name]
		replaces := m.st == nil && other != nil && other.TopicID == p.TopicID
		if !ok || taken[name] && m.st == nil || replaces && other.LogID > id && other.End > 0 {
			if m.folder == "" && m.end > 0 { // the check reports those with a folder
				lost := LostRange{LogID: id, Topic: p.Topic, Partition: p.Number, To: m.end, GoesOn: ok, Reason: "its create record is lost"}
				r.report.Lost = append(r.report.Lost, lost)
			}
			continue
		}
		e, err := r.x.rebuildEntry(id, p, m)
		if err != nil {
			return false, fmt.Errorf("engine: rebuild %s-%d: %w", p.Topic, p.Number, err)
		}
		if m.older != nil && e.End < m.older.End || replaces && e.End < other.End {
			continue
		}
		if replaces { // usually the empty log that a start has made in place of the lost one
			found[other.LogID] = &remains{} // nothing identifies it any more
			add(other.Shard, &format.LogEntry{
				LogID: other.LogID, TopicID: p.TopicID, Topic: p.Topic, Partition: p.Number, Dropped: true, Seq: other.seq, DropLSN: c.ends[other.Shard],
			})
		}
		taken[name] = true
		add(m.shard, e)
		r.rebuilt = append(r.rebuilt, fmt.Sprintf("the entry of %s-%d from its %d segment(s): it starts at offset %d", p.Topic, p.Number, len(e.Segments), e.Start))
	}
	slices.Reverse(r.rebuilt)
	return len(r.rebuilt) > 0, nil
}

// findRemains returns the logs whose entries may be lost, by id.
func (c *checker) findRemains() (map[uint64]*remains, error) {
	if err := c.findUnread(); err != nil {
		return nil, err
	}
	found := maps.Clone(c.unread)
	shards := slices.Sorted(maps.Keys(c.bad.checkpoints))
	for _, shard := range shards {
		if err := c.remainsIn(shard, found); err != nil {
			return nil, err
		}
	}
	names, err := c.x.fs.ReadDir(c.x.path(format.LogsName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("engine: %w", err)
	}
	for _, name := range names {
		id, ok := format.LogDirID(name)
		if info, err := c.x.fs.Stat(c.x.path(format.LogsName, name)); !ok || id == 0 || err != nil || !info.IsDir {
			continue
		}
		if found[id] == nil && c.logs[id] == nil && len(shards) > 0 {
			found[id] = &remains{shard: shards[0]}
		}
		if m := found[id]; m != nil {
			m.folder = name
		}
	}
	maps.DeleteFunc(found, func(id uint64, m *remains) bool {
		return hasLog(c.gone, id) || m.dropped || m.hint != nil && m.hint.Dropped && m.hint.DropLSN != 0
	})
	return found, nil
}

// findUnread adds the logs without a Create record that an earlier start has met. Their records are in the files that it has marked
// as damaged, below the replay LSN. Older records there may be of logs that were dropped since, so a log must begin in these files.
func (c *checker) findUnread() error {
	for shard := range c.floors {
		files, err := c.x.openWAL(shard)
		if err != nil {
			return err
		}
		for _, f := range files {
			if !f.damaged || f.generation == 0 || err != nil {
				continue
			}
			older, gap := make(map[uint64]bool), false
			_, err = f.walk(0, 0, func(k *inspectedCommit) error {
				gap = gap || k.lostTo != 0
				for i := range k.rows {
					r := &k.rows[i]
					if r.LogID == 0 || c.logs[r.LogID] != nil || hasLog(c.gone, r.LogID) || older[r.LogID] {
						continue
					}
					if c.unread[r.LogID] == nil {
						if lost := r.Kind == format.RecordCreate && k.bad != nil && k.bad[i] != "" || gap && r.Seq == 2; !lost {
							older[r.LogID] = true
							continue
						}
						c.unread[r.LogID] = &remains{shard: shard}
					}
					c.unread[r.LogID].note(r)
				}
				return nil
			})
		}
		if closeWAL(files); err != nil {
			return fmt.Errorf("engine: %w", err)
		}
	}
	return nil
}

// remainsIn adds the logs that may have had a newer entry in the damaged parts of a shard's checkpoint.
func (c *checker) remainsIn(shard int, found map[uint64]*remains) error {
	cp := c.bad.checkpoints[shard]
	hints, damageEnd, err := c.x.readHints(cp)
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	intact := cp.newest()
	for id, st := range c.logs {
		if st.Shard != shard || st.dropped || st.Quarantine == "" && len(st.damaged) == 0 {
			continue
		}
		if e := intact[id]; e == nil || e.pos < damageEnd {
			found[id] = &remains{shard: shard, st: st, older: st.entry}
		}
	}
	for _, h := range hints {
		id := h.log.LogID
		if found[id] == nil && c.logs[id] == nil {
			found[id] = &remains{shard: shard}
		}
		if m := found[id]; m != nil && (intact[id] == nil || intact[id].pos < h.pos) {
			m.hint = h.log
		}
	}
	return nil
}

// logIDMax is above every log id that a directory gives out.
const logIDMax = 1 << 32

// readHints returns the entries that can be decoded in the damaged parts of a checkpoint, and where the last part ends.
func (x *inspector) readHints(cp *inspectedCheckpoint) (hints []inspectedEntry, damageEnd int64, err error) {
	if cp.size == 0 {
		return nil, 0, nil
	}
	f, err := x.fs.OpenFile(cp.path, os.O_RDONLY, 0)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	from := int64(format.CheckpointHeadBytes)
	for _, next := range append(slices.Clip(cp.frames), inspectedFrame{pos: cp.size}) {
		if next.pos > from {
			b := make([]byte, next.pos-from)
			if err := format.ReadFull(&format.Readable{F: f}, b, from); err != nil {
				return nil, 0, err
			}
			hints, damageEnd = append(hints, searchEntries(b, from)...), next.pos
		}
		from = next.pos + format.FrameHeadBytes + int64(next.head.Length)
	}
	return hints, damageEnd, nil
}

// searchEntries tries to decode an entry at every byte of b, which lies at pos of its file.
func searchEntries(b []byte, pos int64) (list []inspectedEntry) {
	for at := 0; at+12 <= len(b); at++ {
		n, id := int(binary.LittleEndian.Uint32(b[at:])), binary.LittleEndian.Uint64(b[at+4:])
		if n > len(b)-at-4 || id == 0 || id >= logIDMax {
			continue
		}
		if e, err := format.DecodeLogEntry(b[at+4:][:n]); err == nil {
			list = append(list, inspectedEntry{pos: pos + int64(at), log: e})
			at += 4 + n - 1
		}
	}
	return list
}

// identify returns the log's partition. It prefers the folder's name and the metadata to the hint.
func (m *remains) identify(id uint64, known map[partitionName]Partition) (Partition, bool) {
	var p Partition
	switch {
	case m.st != nil:
		p = Partition{Topic: m.st.Topic, TopicID: m.st.TopicID, Number: m.st.Partition}
	case m.hint != nil:
		p = Partition{Topic: m.hint.Topic, TopicID: m.hint.TopicID, Number: m.hint.Partition}
	}
	fitsFolder := func(p Partition) bool { return m.folder == "" || m.folder == format.LogDir(p.Topic, p.Number, id) }
	if k, ok := known[partitionName{p.Topic, p.Number}]; ok && k.TopicID == p.TopicID && fitsFolder(k) {
		return k, true
	}
	if m.st != nil {
		return p, true
	}
	named := lostLog(m.folder, id)
	if k, ok := known[partitionName{named.Topic, named.Partition}]; ok {
		return k, true
	}
	for _, k := range known {
		switch {
		case m.folder != "":
			if k.Number == named.Partition && fitsFolder(k) { // the folder's name lacks a leading dot
				return k, true
			}
		case m.hint != nil:
			if k.Number == p.Number && (k.TopicID == p.TopicID || k.Topic == p.Topic) {
				return k, true
			}
		case m.create != nil:
			payload := format.CreatePayload{TopicID: k.TopicID, Partition: k.Number, Topic: k.Topic}
			if crc32.Checksum(payload.AppendTo(nil), format.Castagnoli) == m.create.CRC {
				return k, true
			}
		}
	}
	if !fitsFolder(p) {
		p.Topic, p.Number = named.Topic, named.Partition
	}
	return p, m.hint != nil && p.Number >= 0 && p.Topic != "" && fitsFolder(p)
}
