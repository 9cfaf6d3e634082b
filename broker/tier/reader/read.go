package reader

import (
	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
	"millrace/engine"
)

// Records describes the result of Read.
type Records struct {
	engine.ReadInfo
	// Aborted has the aborted transactions that overlap the records, if the reader asked for committed records only.
	Aborted []engine.AbortedTxn
}

// Read appends a span with whole batches of one chunk to dst, like engine.Log.Read. If the view has no batch from q.Offset
// on, it returns no span, and a NextOffset of at least v.End. wake may be nil.
//
// The errors are ErrPending, object.ErrDamaged, engine.ErrOffsetOutOfRange below v.Start, and engine.ErrWouldBlock if the
// chunk is in a file and q.MayBlock is not set.
func (r *Reader) Read(v View, q engine.ReadRequest, committedOnly bool, dst []engine.Span, wake func()) ([]engine.Span, Records, error) {
	found := Records{ReadInfo: engine.ReadInfo{NextOffset: q.Offset}}
	if q.Offset < v.Start {
		return dst, found, engine.ErrOffsetOutOfRange
	}
	if q.Offset >= q.UpTo {
		return dst, found, nil
	}
	for {
		r.mu.Lock()
		p, err := r.locate(v, q.Offset, wake)
		var k *cache.Chunk
		if p.index != nil {
			k, err = r.pin(v, p, wake)
		}
		r.mu.Unlock()
		switch {
		case err != nil:
			return dst, found, err
		case k == nil:
			found.NextOffset = max(q.Offset, v.End)
			return dst, found, nil
		case !q.MayBlock && !k.InMemory():
			k.Release()
			return dst, found, engine.ErrWouldBlock
		}
		span, next, err := r.readChunk(v, p, k, q)
		if err != nil {
			continue // the cache has dropped the chunk, so it is downloaded again
		}
		if span.Len > 0 {
			dst, found.Bytes, found.NextOffset = append(dst, span), span.Len, next
			if committedOnly {
				found.Aborted = overlapping(p.index, q.Offset, next)
			}
		}
		return dst, found, nil
	}
}

// pin returns a chunk from the cache, or starts its download. mu must be held.
func (r *Reader) pin(v View, p place, wake func()) (*cache.Chunk, error) {
	if k := r.options.Cache.Pin(p.key()); k != nil {
		return k, nil
	}
	return nil, r.need(v, download{key: p.key(), index: p.index}, wake)
}

// readChunk serves a request from a pinned chunk, reads ahead, and releases the chunk.
func (r *Reader) readChunk(v View, p place, k *cache.Chunk, q engine.ReadRequest) (span engine.Span, next int64, err error) {
	defer k.Release()
	s := newScanner(k, p)
	defer s.close()
	start, end, next, err := s.extent(q)
	if err == nil && end > start {
		span, err = k.Span(start, end)
	}
	if err == nil {
		if err = s.verify(end); err != nil && span.Len > 0 { // after Span, which has read the range ahead
			span.Owner.Release()
			span = engine.Span{}
		}
	}
	if err != nil {
		k.Fail()
	}
	if span.Len == 0 {
		return span, next, err
	}
	k.Used(end == s.size)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hits++
	r.keepAging()
	r.readAhead(v, s.end, k.Note().(*note).ahead)
	return span, next, nil
}

// Seed returns the seed of the first object that ends at or above atLeast. The errors are ErrPending, object.ErrDamaged, and
// engine.ErrOffsetOutOfRange if the view has no such object.
func (r *Reader) Seed(v View, atLeast int64, wake func()) ([]byte, error) {
	v.lookUp = true
	offset := max(atLeast-1, v.Start)
	if offset >= v.End {
		return nil, engine.ErrOffsetOutOfRange
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	e, err := r.entry(v, offset, wake)
	if err != nil {
		return nil, err
	}
	key := cache.Key{Object: v.key(e.Name), Chunk: wholeSeed}
	if d := r.downloads[key]; d != nil && d.done {
		delete(r.downloads, key)
		seed := d.seed
		d.seed = nil
		return seed, nil
	}
	ix, err := r.index(v, e.Name, wake)
	if err != nil {
		return nil, err
	}
	return nil, r.need(v, download{key: key, index: ix}, wake)
}

// overlapping returns the aborted transactions of an object that have records or their marker in [from, to).
func overlapping(ix *object.Index, from, to int64) (found []engine.AbortedTxn) {
	for _, t := range ix.Aborted {
		if t.FirstOffset < to && t.LastOffset >= from {
			found = append(found, t)
		}
	}
	return found
}
