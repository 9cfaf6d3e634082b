package mend

import (
	"context"
	"errors"
	"slices"
	"sync"

	"millrace/broker/replica"
	"millrace/broker/tier/object"
)

// parallelReads is the number of objects that a broker verifies at a time. Each needs memory for a chunk.
const parallelReads = 8

// expired has the replicas whose local retention waits for a verification. Mender.mu guards it.
type expired struct {
	upTo    map[*replica.Partition]int64 // of those that wait or are being verified
	waiting []*replica.Partition
	running int
}

// MayDrop is part of replica.CopyGuard. The first replica in the ISR verifies for the others, so that each object is
// downloaded once. That choice does not follow the leader, who could change between the drops of two replicas.
func (m *Mender) MayDrop(p *replica.Partition, upTo int64) bool {
	if rp := m.o.Image().TopicByID(p.TopicID).Partition(p.Index); rp != nil && slices.Contains(rp.ISR, m.o.NodeID) {
		if first := slices.IndexFunc(rp.Replicas, func(id int32) bool { return slices.Contains(rp.ISR, id) }); first >= 0 && rp.Replicas[first] != m.o.NodeID {
			return true
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	e := &m.expired
	if _, known := e.upTo[p]; !known {
		e.waiting = append(e.waiting, p)
		m.poke()
	}
	e.upTo[p] = upTo
	return false
}

// startVerifications starts as many verifications as may run. Local retention asks again for one that fails.
func (m *Mender) startVerifications(ctx context.Context, tasks *sync.WaitGroup) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e := &m.expired; len(e.waiting) > 0 && e.running < parallelReads; e.running++ {
		p, upTo := e.waiting[0], e.upTo[e.waiting[0]]
		e.waiting[0], e.waiting = nil, e.waiting[1:]
		tasks.Go(func() {
			m.verifyAndDrop(ctx, p, upTo)
			m.mu.Lock()
			defer m.mu.Unlock()
			delete(e.upTo, p)
			e.running--
			m.poke()
		})
	}
}

// verifyAndDrop drops a replica's segments below upTo, as far as the store has their records intact.
func (m *Mender) verifyAndDrop(ctx context.Context, p *replica.Partition, upTo int64) {
	at, from := p.Stored(), p.Log().LocalStart()
	if !at.HasObjects() || from >= upTo {
		return
	}
	partition := partitionOf(at)
	newest := object.Key{Partition: partition, Name: object.Name(at.Newest)}
	var entries []object.Entry
	err := object.Walk(ctx, m.o.Store, newest, from, func(e object.Entry) bool {
		entries = append(entries, e)
		return e.End < upTo
	})
	m.report(ctx, newest, -1, err)
	for group := range slices.Chunk(entries, parallelReads) {
		passed := make([]bool, len(group))
		var reads sync.WaitGroup
		for i, e := range group {
			reads.Go(func() { passed[i] = m.verify(ctx, object.Key{Partition: partition, Name: e.Name}, from, upTo) })
		}
		reads.Wait()
		verified := group[len(group)-1].End
		failed := slices.Index(passed, false)
		if failed >= 0 {
			verified = group[failed].Begin
		}
		if err := p.DropSegmentsBelow(min(verified, upTo)); err != nil {
			m.o.Logger.Warn("local retention has failed, and will be repeated", "topic", p.Topic, "partition", p.Index, "error", err)
			return
		}
		if failed >= 0 {
			return
		}
	}
}

// verify reports whether the store has the index of an object, and its chunks with offsets between from and to, intact.
func (m *Mender) verify(ctx context.Context, key object.Key, from, to int64) bool {
	m.verifying <- struct{}{}
	defer func() { <-m.verifying }()
	ix, err := object.ReadIndex(ctx, m.o.Store, key)
	if m.report(ctx, key, -1, err); err != nil {
		return false
	}
	var buf []byte
	for i, c := range ix.Chunks {
		if c.End <= from || chunkBegin(ix, i) >= to {
			continue
		}
		buf, err = ix.ReadChunk(ctx, m.o.Store, i, buf)
		if m.report(ctx, key, i, err); err != nil {
			return false
		}
	}
	return true
}

// report passes on the error of a read, if there is one.
func (m *Mender) report(ctx context.Context, key object.Key, chunk int, err error) {
	switch damaged, ok := object.DamagedKey(err); {
	case ok:
		m.Found(damaged, err)
	case err != nil && !errors.Is(err, ctx.Err()):
		m.o.ReadFailed(key, chunk)
	}
}

// chunkBegin returns the end of the chunk before chunk i, or the begin of the object.
func chunkBegin(ix *object.Index, i int) int64 {
	if i == 0 {
		return ix.Key.Begin
	}
	return ix.Chunks[i-1].End
}
