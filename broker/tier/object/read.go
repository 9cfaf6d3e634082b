package object

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"millrace/broker/tier/store"
)

// ErrDamaged means that an object is missing or is not what was uploaded. Other errors of reads mean that the store cannot
// be used at the moment.
var ErrDamaged = errors.New("damaged object")

// tailGuess is how much of an object's end is read at first. A manifest of 256 objects takes about 7 KiB.
const tailGuess = 32 << 10

// damage is an ErrDamaged that knows its object.
type damage struct {
	error
	key Key
}

func (d damage) Unwrap() error { return d.error }

func damaged(key Key, why error) error {
	return damage{fmt.Errorf("%w %s: %w", ErrDamaged, key, why), key}
}

// DamagedKey returns the object that a function of this package has found damaged or missing, if that is what err says.
func DamagedKey(err error) (Key, bool) {
	d, ok := errors.AsType[damage](err)
	return d.key, ok
}

// verified runs read, and once more if it finds damage, which may have happened on the way from the store.
func verified(key Key, read func() error) (err error) {
	for range 2 {
		switch err = read(); {
		case errors.Is(err, store.ErrNotFound):
			err = damaged(key, store.ErrNotFound)
		case errors.Is(err, store.ErrShort):
			err = damaged(key, store.ErrShort)
		case !errors.Is(err, ErrDamaged):
			return err
		}
	}
	return err
}

// ReadIndex reads and verifies the index of an object.
func ReadIndex(ctx context.Context, s store.Store, key Key) (ix *Index, err error) {
	err = verified(key, func() error {
		ix, err = readIndex(ctx, s, key)
		return err
	})
	return ix, err
}

func readIndex(ctx context.Context, s store.Store, key Key) (*Index, error) {
	tail, size, err := s.Tail(ctx, key.String(), tailGuess)
	if err != nil {
		return nil, err
	}
	f, err := decodeFooter(tail)
	switch {
	case errors.Is(err, errVersion):
		return nil, fmt.Errorf("%s: %w", key, err)
	case err != nil:
		return nil, damaged(key, err)
	case int64(f.indexBytes()) > size:
		return nil, store.ErrShort
	case f.indexBytes() > len(tail):
		tail = make([]byte, f.indexBytes())
		if err := s.Get(ctx, key.String(), size-int64(len(tail)), tail); err != nil {
			return nil, err
		}
	}
	ix, err := decodeIndex(key, size, f, tail)
	if err != nil {
		return nil, damaged(key, err)
	}
	return ix, nil
}

// readRange fills b from pos on, and compares it with its checksum.
func (ix *Index) readRange(ctx context.Context, s store.Store, pos int64, b []byte, crc uint32) error {
	return verified(ix.Key, func() error {
		err := s.Get(ctx, ix.Key.String(), pos, b)
		if err == nil && checksum(b) != crc {
			return damaged(ix.Key, fmt.Errorf("the checksum of bytes %d to %d does not match", pos, pos+int64(len(b))-1))
		}
		return err
	})
}

// ReadSeed reads and verifies the object's seed.
func (ix *Index) ReadSeed(ctx context.Context, s store.Store) ([]byte, error) {
	if ix.seed.size == 0 {
		return nil, nil
	}
	b := make([]byte, ix.seed.size)
	if err := ix.readRange(ctx, s, ix.Entry().Bytes, b, ix.seed.crc); err != nil {
		return nil, err
	}
	return b, nil
}

// ReadChunk reads and verifies chunk i. It uses buf if that is large enough.
func (ix *Index) ReadChunk(ctx context.Context, s store.Store, i int, buf []byte) ([]byte, error) {
	c := ix.Chunks[i]
	buf = slices.Grow(buf[:0], c.Size)[:c.Size]
	if err := ix.readRange(ctx, s, c.Pos, buf, c.CRC); err != nil {
		return nil, err
	}
	return buf, nil
}

// Verify reads and verifies all chunks and the seed.
func (ix *Index) Verify(ctx context.Context, s store.Store) (err error) {
	var buf []byte
	for i := range ix.Chunks {
		if buf, err = ix.ReadChunk(ctx, s, i, buf); err != nil {
			return err
		}
	}
	_, err = ix.ReadSeed(ctx, s)
	return err
}

// PageEntries returns the objects of a page. ix must be the index of the page's holder.
func (ix *Index) PageEntries(p Page) ([]Entry, error) {
	entries := ix.Manifest.From(p.Begin).Objects
	if len(entries) == 0 || entries[0].Begin != p.Begin || ix.Entry().End != p.End {
		return nil, damaged(ix.Key, fmt.Errorf("its manifest does not list the offsets %d to %d", p.Begin, p.End-1))
	}
	return entries, nil
}

// Walk visits the objects that end above from, oldest first, until visit returns false. newest is the partition's newest
// object.
func Walk(ctx context.Context, s store.Store, newest Key, from int64, visit func(Entry) bool) error {
	return walk(newest, from, visit, func(key Key, _ int64) (*Index, error) { return ReadIndex(ctx, s, key) })
}

// walk is Walk with a function that reads manifests. pageEnd is 0 for that of the newest object.
func walk(newest Key, from int64, visit func(Entry) bool, read func(key Key, pageEnd int64) (*Index, error)) error {
	ix, err := read(newest, 0)
	if err != nil {
		return err
	}
	visitAll := func(entries []Entry) bool {
		return !slices.ContainsFunc(entries, func(e Entry) bool { return e.End > from && !visit(e) })
	}
	for _, p := range ix.Manifest.From(from).Pages {
		holder, err := read(Key{newest.Partition, p.Holder}, p.End)
		if err != nil {
			return err
		}
		entries, err := holder.PageEntries(p)
		if err != nil || !visitAll(entries) {
			return err
		}
	}
	visitAll(ix.Manifest.Objects)
	return nil
}

// Find returns the first object that ends above offset.
func Find(ctx context.Context, s store.Store, newest Key, offset int64) (found Entry, ok bool, err error) {
	err = Walk(ctx, s, newest, offset, func(e Entry) bool {
		found, ok = e, true
		return false
	})
	return found, ok, err
}
