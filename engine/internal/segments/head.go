package segments

// folioBytesMax is the largest folio of the page cache. A hole that cuts one zeroes a part of it, which may be on its way to a consumer.
const folioBytesMax = 2 << 20

// OffsetAtByte returns the offset of the last batch before which the segment has at most so many bytes of batches. It blocks.
func (g *Segment) OffsetAtByte(bytes int64) (offset int64, err error) {
	r, err := g.openIndexed()
	if err != nil {
		return 0, err
	}
	defer r.Close()
	offset, before := g.base, int64(0)
	if r.kept.First == 0 { // behind a stub, a position no longer counts the bytes of batches
		offset, before = r.lookupPosition(bytes)
	}
	err = r.eachHeader(offset, func(s *stretch) bool {
		if before += int64(s.Size()); before <= bytes {
			offset = s.next
		}
		return before < bytes
	})
	return offset, err
}

// DeletedBlocks returns the end of the blocks at the start of the file that no reader needs if the log starts at an offset (deleted.go).
// It is 0 for a segment with stubs, which keep track of the kept files. It blocks.
func (g *Segment) DeletedBlocks(start int64) (int64, error) {
	r, err := g.openIndexed()
	if err != nil {
		return 0, err
	}
	defer r.Close()
	if r.kept.First != 0 {
		return 0, nil
	}
	_, pos := r.lookup(start)
	return min(pos, r.disk) / folioBytesMax * folioBytesMax, nil
}

// InUse reports whether a Reader is open, or a span of the segment's file is still to be sent.
func (g *Segment) InUse() bool {
	c := g.list.store.files
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.files[fileKey{g: g}]
	return g.users.Load() > 0 || f != nil && f.refs > 0
}
