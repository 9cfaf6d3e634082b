package bench

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// rawLedger records the acknowledged batches, one entry each. Each thread writes to its own part.
type rawLedger struct {
	threads []map[int][]rawEntry // by place
}

// rawEntry is an acknowledged batch.
type rawEntry struct {
	offset, records int64
	identity        uint64 // the batch's number, or its fingerprint
}

// report counts the batch's records in a counter of v, and describes what is wrong with it.
func (e rawEntry) report(v *Verification, counter *int64, partition int32, what string) {
	v.find(counter, "partition %d offset %d: a batch of %d record(s) was acknowledged, and %s", partition, e.offset, e.records, what)
	*counter += e.records - 1
}

func newRawLedger(threads int) *rawLedger {
	l := &rawLedger{}
	for range threads {
		l.threads = append(l.threads, map[int][]rawEntry{})
	}
	return l
}

func (l *rawLedger) acknowledge(thread, place int, e rawEntry) {
	l.threads[thread][place] = append(l.threads[thread][place], e)
}

// of returns the acknowledged batches of a place, by offset.
func (l *rawLedger) of(place int) []rawEntry {
	var all []rawEntry
	for _, t := range l.threads {
		all = append(all, t[place]...)
	}
	slices.SortFunc(all, func(a, b rawEntry) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.identity, b.identity))
	})
	return all
}

// identifier returns a function that gives the identity of a stored batch, and whether the run sends such a batch.
func (l *load) identifier() func(*rawSeen) (identity uint64, ours bool) {
	if l.raw.batches[0].numbered() {
		return func(b *rawSeen) (uint64, bool) {
			h, ours := l.payload.parse(b.value[:])
			return h.number, ours
		}
	}
	bodies := map[uint32]bool{}
	for i := range l.raw.batches {
		bodies[l.raw.batches[i].bodyCRC] = true
	}
	return func(b *rawSeen) (uint64, bool) { return fingerprint(b.bodyCRC, b.stampCRC), bodies[b.bodyCRC] }
}

// verifyRaw reads every acknowledged batch at its offset, and checks its checksum and identity.
func (l *load) verifyRaw(ctx context.Context) (*Verification, error) {
	v := &Verification{}
	var list []int
	for i := range l.raw.places {
		list = append(list, i)
	}
	// Places of one topic and one leader share a connection.
	for len(list) > 0 {
		first := l.raw.places[list[0]]
		var these, others []int
		for _, i := range list {
			if p := l.raw.places[i]; p.topic == first.topic && p.leader.NodeID == first.leader.NodeID {
				these = append(these, i)
			} else {
				others = append(others, i)
			}
		}
		if err := l.verifyPlaces(ctx, these, v); err != nil {
			return nil, err
		}
		list = others
	}
	v.OK = v.Missing == 0 && v.Unread == 0 && v.Wrong == 0
	return v, nil
}

func (l *load) verifyPlaces(ctx context.Context, these []int, v *Verification) error {
	identify := l.identifier()
	conn, err := l.o.dialLeader(ctx, l.raw.places[these[0]].leader)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	r := &rawReader{conn: conn, topic: l.raw.places[these[0]].topic, at: map[int32]int64{}, ends: map[int32]int64{}, valueAt: rawValueAt(l.o), check: true}
	left := map[int32][]rawEntry{}
	for _, i := range these {
		entries := l.rawLedger.of(i)
		if len(entries) == 0 {
			continue
		}
		p := l.raw.places[i].partition
		left[p], r.at[p], r.ends[p] = entries, entries[0].offset, entries[len(entries)-1].offset+1
		for _, e := range entries {
			v.Acknowledged += e.records
		}
	}
	// A reader that gets nothing for verifyStall has read everything that is readable.
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(verifyStall, cancel)
	defer stalled.Stop()
	err = r.run(reading, func(s *seen) {
		if s.records > 0 {
			stalled.Reset(verifyStall)
		}
		for i := range s.batches {
			b := &s.batches[i]
			identity, ours := identify(b)
			left[b.partition] = b.compare(identity, ours, left[b.partition], v)
		}
	})
	if err != nil && reading.Err() == nil {
		v.Findings = append(v.Findings, err.Error())
	}
	for p, entries := range left {
		for _, e := range entries {
			e.report(v, &v.Unread, p, "cannot be read")
		}
	}
	return ctx.Err()
}

// compare compares a stored batch with the acknowledged ones of its partition, and returns those at later offsets.
func (b *rawSeen) compare(identity uint64, ours bool, entries []rawEntry, v *Verification) []rawEntry {
	for ; len(entries) > 0 && entries[0].offset < b.offset; entries = entries[1:] {
		entries[0].report(v, &v.Missing, b.partition, "is not there")
	}
	if len(entries) == 0 || entries[0].offset != b.offset {
		if ours {
			v.Unaccounted += int64(b.records)
		}
		return entries
	}
	switch e := entries[0]; {
	case !ours:
		e.report(v, &v.Wrong, b.partition, "another one is there, unless the topic's compression.type has recompressed it")
	case identity != e.identity:
		e.report(v, &v.Wrong, b.partition, "another one is there")
	case !b.intact || int64(b.records) != e.records:
		e.report(v, &v.Wrong, b.partition, "has changed")
	default:
		v.Found += e.records
	}
	for entries = entries[1:]; len(entries) > 0 && entries[0].offset == b.offset; entries = entries[1:] {
		entries[0].report(v, &v.Wrong, b.partition, "so was another one")
	}
	return entries
}
