package ring

import "millrace/engine/disk"

// Only recovery may call the methods of this file. It puts single batches into the ring, without commits around them.

// Take returns a place for n bytes in the slab that is being filled. b is nil if they do not fit.
func (r *Ring) Take(n int) (b *Slab, at int) {
	if b = r.filling; b == nil || b.used+n > len(b.mem) {
		return nil, 0
	}
	b.used += n
	return b, b.used - n
}

// TakeOversize adds a slab for a batch that is larger than SlabBytes, from a time when commits could be larger.
func (r *Ring) TakeOversize(n int) (*Slab, error) {
	b, err := newSlab(n)
	if err != nil {
		return nil, err
	}
	b.fin, b.used = len(r.all), n
	r.all = append(r.all, b)
	r.used = append([]*Slab{b}, r.used...)
	return b, nil
}

// Grow adds a free slab, which the ring keeps until Close.
func (r *Ring) Grow() error {
	b, err := NewFree(r.slabBytes)
	if err != nil {
		return err
	}
	b.fin = len(r.all)
	r.all, r.free = append(r.all, b), append(r.free, b)
	return nil
}

// EndReplay makes the first commit begin at a whole block.
func (r *Ring) EndReplay() {
	if r.filling != nil {
		r.filling.used = disk.AlignUp(r.filling.used)
	}
}
