package reader

import (
	"errors"
	"fmt"
	"sort"

	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
)

const (
	// indexBytes limits the memory of indexes, except that indexesMin of them are always kept.
	indexBytes = 32 << 20
	indexesMin = 16
)

// weight estimates the memory of an index.
func weight(ix *object.Index) int {
	return 512 + 40*len(ix.Chunks) + 32*len(ix.Aborted) + 56*len(ix.Manifest.Pages) + 48*len(ix.Manifest.Objects)
}

// index returns the index of an object, or starts its download. mu must be held, as for all functions of this file but Forget.
func (r *Reader) index(v View, name object.Name, wake func()) (*object.Index, error) {
	key := v.key(name)
	if e := r.indexes[key]; e != nil {
		r.recent.MoveToBack(e)
		return e.Value.(*object.Index), nil
	}
	return nil, r.need(v, download{key: cache.Key{Object: key, Chunk: wholeIndex}}, wake)
}

// lister is index for an object that ends at end, of which the caller needs only the manifest from offset on. If the object
// is damaged and offset is below it, a stand-in that agrees with the log serves as well.
func (r *Reader) lister(v View, name object.Name, end, offset int64, wake func()) (*object.Index, error) {
	ix, damage := r.index(v, name, wake)
	if !errors.Is(damage, object.ErrDamaged) || offset >= name.Begin || v.Log == nil {
		return ix, damage
	}
	key := cache.Key{Object: v.key(name), Chunk: wholeStandIn}
	switch d := r.downloads[key]; {
	case d == nil || !d.done:
		if err := r.need(v, download{key: key, end: end}, wake); errors.Is(err, ErrPending) {
			return nil, err
		}
	case d.standIn.EpochBefore == v.Log.EpochAt(name.Begin-1):
		return d.standIn.Index, nil
	}
	return nil, damage
}

func (r *Reader) keepIndex(ix *object.Index) {
	r.indexes[ix.Key] = r.recent.PushBack(ix)
	r.indexBytes += weight(ix)
	if old := r.furthest[ix.Key.Partition]; old == nil || old.Entry().End <= ix.Entry().End {
		r.furthest[ix.Key.Partition] = ix
	}
	for r.indexBytes > indexBytes && r.recent.Len() > indexesMin {
		old := r.recent.Remove(r.recent.Front()).(*object.Index)
		delete(r.indexes, old.Key)
		r.indexBytes -= weight(old)
		if r.furthest[old.Key.Partition] == old {
			delete(r.furthest, old.Key.Partition)
		}
	}
}

// Forget makes the next read of a partition begin at its newest manifest. It must be called when the partition's objects
// are replaced by others for the same offsets.
func (r *Reader) Forget(p object.Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.furthest, p)
}

// manifest returns a manifest that covers offset. Manifests only grow at their end, so an older one serves as well as the
// newest. Otherwise a reader would wait after each upload, and for ever if uploads are faster than downloads.
func (r *Reader) manifest(v View, offset int64, wake func()) (object.Manifest, error) {
	newest, end := v.Newest, v.End
	if ix := r.furthest[v.Partition]; ix != nil && ix.Manifest.Begin() <= offset && offset < ix.Entry().End && ix.Entry().End <= v.Newest.Begin {
		newest, end = ix.Key.Name, ix.Entry().End
	}
	ix, err := r.lister(v, newest, end, offset, wake)
	if err != nil {
		return object.Manifest{}, err
	}
	if offset < ix.Manifest.Begin() || offset >= ix.Entry().End {
		return object.Manifest{}, fmt.Errorf("%w %s: its manifest does not list offset %d", object.ErrDamaged, ix.Key, offset)
	}
	return ix.Manifest, nil
}

// page returns the objects of a page that end above offset.
func (r *Reader) page(v View, p object.Page, offset int64, wake func()) ([]object.Entry, error) {
	holder, err := r.lister(v, p.Holder, p.End, offset, wake)
	if err != nil {
		return nil, err
	}
	entries, err := holder.PageEntries(p)
	return object.Manifest{Objects: entries}.From(offset).Objects, err
}

// entry returns the object that covers offset.
func (r *Reader) entry(v View, offset int64, wake func()) (object.Entry, error) {
	m, err := r.manifest(v, offset, wake)
	if err != nil {
		return object.Entry{}, err
	}
	if m = m.From(offset); len(m.Pages) > 0 {
		if m.Objects, err = r.page(v, m.Pages[0], offset, wake); err != nil {
			return object.Entry{}, err
		}
	}
	return m.Objects[0], nil
}

// place is a chunk of an object.
type place struct {
	index *object.Index
	i     int
}

func (p place) chunk() *object.Chunk { return &p.index.Chunks[p.i] }

func (p place) key() cache.Key { return cache.Key{Object: p.index.Key, Chunk: p.i} }

// firstChunk returns the number of the first chunk that ends above offset.
func firstChunk(ix *object.Index, offset int64) int {
	return sort.Search(len(ix.Chunks), func(i int) bool { return ix.Chunks[i].End > offset })
}

// locate returns the chunk with the first batch that ends above offset. Its index is nil if the view has no such batch.
func (r *Reader) locate(v View, offset int64, wake func()) (place, error) {
	for offset < v.End {
		e, err := r.entry(v, offset, wake)
		if err != nil {
			return place{}, err
		}
		ix, err := r.index(v, e.Name, wake)
		if err != nil {
			return place{}, err
		}
		if i := firstChunk(ix, offset); i < len(ix.Chunks) {
			return place{ix, i}, nil
		}
		offset = e.End // the object ends with a hole
	}
	return place{}, nil
}
