package reader

import "millrace/broker/tier/object"

// Replaced forgets the index of an object that was uploaded again, whose seed and manifest may differ from the original's. Its
// chunks are the same.
func (r *Reader) Replaced(key object.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.indexes[key]; e != nil {
		r.indexBytes -= weight(r.recent.Remove(e).(*object.Index))
		delete(r.indexes, key)
		delete(r.furthest, key.Partition)
	}
}
