package raft

import (
	"math"
	"slices"
)

// tierPointerBytesMin is the size of the shortest encoded pointer.
const tierPointerBytesMin = 12

func (d *decoder) uint32() uint32 {
	v := d.Uint()
	if v > math.MaxUint32 {
		d.Fail()
	}
	return uint32(v)
}

func encodeTierPointer(e *encoder, p *TierPointer) {
	e.int(p.Start)
	e.int(p.End)
	e.int32(p.Epoch)
	e.int(p.Newest.Begin)
	e.int32(p.Newest.Epoch)
	e.uint(p.Newest.Random)
	e.int(p.Bytes)
	e.int(p.MaxTimestamp)
	e.int(p.OldestEnd)
	e.int(p.OldestBytes)
	e.int(p.OldestTimestamp)
	e.uint(uint64(p.Claim))
}

func decodeTierPointer(d *decoder, p *TierPointer) {
	p.Start, p.End, p.Epoch = d.Int(), d.Int(), d.Int32()
	p.Newest = TierObject{d.Int(), d.Int32(), d.Uint()}
	p.Bytes, p.MaxTimestamp = d.Int(), d.Int()
	p.OldestEnd, p.OldestBytes, p.OldestTimestamp = d.Int(), d.Int(), d.Int()
	p.Claim = d.uint32()
}

func encodeTierMark(e *encoder, m *TierMark) {
	e.uint(m.Sequence)
	e.int(m.Millis)
	e.uint(m.Random)
}

func decodeTierMark(d *decoder, m *TierMark) { *m = TierMark{d.Uint(), d.Int(), d.Uint()} }

func encodeTierRun(e *encoder, r *TierRun) {
	e.uuid(r.TopicID)
	e.uint(r.ID)
}

func decodeTierRun(d *decoder, r *TierRun) { *r = TierRun{d.uuid(), d.Uint()} }

// appendTiers writes the part of a snapshot for tiered storage.
func appendTiers(e *encoder, m *Image) {
	t := &m.tiers
	list(e, t.owner.Marks, encodeTierMark)
	e.uint(uint64(t.owner.Claims))
	e.string(t.owner.Stopped)
	list(e, m.TierRuns(), func(e *encoder, r *TierRun) {
		encodeTierRun(e, r)
		run, _ := t.runs.get(r.TopicID)
		e.uint(uint64(run.claim))
		var partitions []int32
		for i := range int32(m.TopicByID(r.TopicID).Partitions.Len()) {
			if _, ok := t.pointers.get(TierPartition{r.TopicID, i}); ok {
				partitions = append(partitions, i)
			}
		}
		list(e, partitions, func(e *encoder, i *int32) {
			p, _ := t.pointers.get(TierPartition{r.TopicID, *i})
			e.int32(*i)
			encodeTierPointer(e, p)
		})
	})
	list(e, m.TierJobs(), encodeTierRun)
}

// readTiers reads what appendTiers wrote. m must have its topics.
func readTiers(d *decoder, m *Image) {
	t := &m.tiers
	t.owner = TierOwner{Marks: slices.Clip(unlist(d, 3, decodeTierMark)), Claims: d.uint32(), Stopped: d.string()}
	for range d.count(19) {
		var r TierRun
		decodeTierRun(d, &r)
		topic := m.TopicByID(r.TopicID)
		if d.Bad || topic == nil || r.ID == 0 {
			d.Fail()
			return
		}
		t.runs = t.runs.with(r.TopicID, tierRun{r.ID, d.uint32()})
		for range d.count(1 + tierPointerBytesMin) {
			i, p := d.Int32(), new(TierPointer)
			if decodeTierPointer(d, p); d.Bad || topic.Partition(i) == nil {
				d.Fail()
				return
			}
			t.pointers = t.pointers.with(TierPartition{r.TopicID, i}, p)
		}
	}
	for _, r := range unlist(d, 17, decodeTierRun) {
		t.jobs = t.jobs.with(r, struct{}{})
	}
}
