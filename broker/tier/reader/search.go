package reader

import (
	"errors"
	"fmt"

	"millrace/broker/tier/object"
)

// Found is the result of a search.
type Found struct {
	OK                bool
	Offset, Timestamp int64
	Epoch             int32
}

// Search returns the first record of the view whose timestamp is at least ts. It may wait for the disk. The errors are
// ErrPending and object.ErrDamaged. After ErrPending the caller should repeat the call with the same view.
func (r *Reader) Search(v View, ts int64, wake func()) (Found, error) {
	v.lookUp = true
	return r.search(v, ts, v.Start, wake)
}

// MaxTimestamp returns the first record with the greatest timestamp, like Search. A record below v.Start counts as long as its
// chunk has records of the view, as it does in a local segment.
func (r *Reader) MaxTimestamp(v View, wake func()) (Found, error) {
	v.lookUp = true
	found, err := r.maxTimestamp(v, v.Start, wake)
	if err != nil || found.OK {
		return found, err
	}
	// The manifest may have the time of an upload, for records without timestamps. Chunks have only the records' own times.
	return r.maxTimestamp(v, v.End, wake)
}

// maxTimestamp is MaxTimestamp. It believes the manifest about the pages and objects that begin at or above an offset.
func (r *Reader) maxTimestamp(v View, believedFrom int64, wake func()) (Found, error) {
	greatest := int64(-1)
	r.mu.Lock()
	err := r.eachChunk(v, v.Start, wake, func(begin, maxTimestamp int64) bool {
		if begin >= believedFrom { // all of it counts, so there is no need to look inside
			greatest = max(greatest, maxTimestamp)
		}
		return maxTimestamp > greatest
	}, func(p place) bool {
		greatest = max(greatest, p.chunk().MaxTimestamp)
		return true
	})
	r.mu.Unlock()
	if err != nil || greatest < 0 {
		return Found{}, err
	}
	return r.search(v, greatest, 0, wake)
}

// search looks for a record at or above the offset from, in the chunks that end above v.Start.
func (r *Reader) search(v View, ts, from int64, wake func()) (Found, error) {
	for offset := v.Start; ; {
		var p place
		r.mu.Lock()
		err := r.eachChunk(v, offset, wake, func(_, maxTimestamp int64) bool { return maxTimestamp >= ts }, func(c place) bool {
			if c.chunk().MaxTimestamp >= ts {
				p = c
			}
			return p.index == nil
		})
		if p.index == nil {
			r.mu.Unlock()
			return Found{}, err
		}
		k, err := r.pin(v, p, wake)
		r.keepAging()
		r.mu.Unlock()
		if err != nil {
			return Found{}, err
		}
		s := newScanner(k, p)
		found, err := s.firstSince(ts, from)
		if err == nil {
			if err = s.verify(0); err != nil {
				found = Found{}
			}
		}
		s.close()
		k.Used(false)
		if err != nil && !errors.Is(err, errRecords) {
			k.Fail()
		}
		k.Release()
		switch {
		case errors.Is(err, errRecords):
			return Found{}, fmt.Errorf("%w %s: %w", object.ErrDamaged, p.index.Key, err)
		case found.OK:
			return found, nil
		case err == nil:
			offset = p.chunk().End // its late records are below from
		}
	}
}

// eachChunk visits the chunks that end above offset in order, until visit returns false. It skips the pages and objects for
// which enter returns false. mu must be held.
func (r *Reader) eachChunk(v View, offset int64, wake func(), enter func(begin, maxTimestamp int64) bool, visit func(place) bool) error {
	if offset >= v.End {
		return nil
	}
	newest, err := r.lister(v, v.Newest, v.End, offset, wake)
	if err != nil {
		return err
	}
	m := newest.Manifest.From(offset)
	for _, page := range m.Pages {
		if !enter(page.Begin, page.MaxTimestamp) {
			continue
		}
		entries, err := r.page(v, page, offset, wake)
		if err != nil {
			return err
		}
		if more, err := r.eachChunkOf(v, entries, offset, wake, enter, visit); !more {
			return err
		}
	}
	_, err = r.eachChunkOf(v, m.Objects, offset, wake, enter, visit)
	return err
}

func (r *Reader) eachChunkOf(v View, entries []object.Entry, offset int64, wake func(), enter func(begin, maxTimestamp int64) bool, visit func(place) bool) (more bool, err error) {
	for _, e := range entries {
		if !enter(e.Begin, e.MaxTimestamp) {
			continue
		}
		ix, err := r.index(v, e.Name, wake)
		if err != nil {
			return false, err
		}
		for i := firstChunk(ix, offset); i < len(ix.Chunks); i++ {
			if !visit(place{ix, i}) {
				return false, nil
			}
		}
	}
	return true, nil
}
