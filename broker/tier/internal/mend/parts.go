package mend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/engine"
	"millrace/engine/format"
)

// readBytes is the size of one read of the log, unless a batch is larger.
const readBytes = 1 << 20

// source returns the next whole batches, and none at the end.
type source func() ([]byte, error)

// batchReader is the io.Reader of a source.
type batchReader struct {
	next   source
	unread []byte
}

func (b *batchReader) Read(p []byte) (n int, err error) {
	if len(b.unread) == 0 {
		if b.unread, err = b.next(); err != nil {
			return 0, err
		}
		if len(b.unread) == 0 {
			return 0, io.EOF
		}
	}
	n = copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}

// batches returns a source of the object's batches.
func (r *repair) batches(ctx context.Context) source {
	if r.index == nil {
		return r.localBatches(r.key.Begin, r.end)
	}
	i := -1
	return func() ([]byte, error) {
		if i++; i >= len(r.index.Chunks) {
			return nil, nil
		}
		return r.chunk(ctx, i)
	}
}

// localBatches returns a source of the log's batches between two offsets.
func (r *repair) localBatches(from, to int64) source {
	return func() (b []byte, err error) {
		if from < to {
			b, from, err = r.p.ReadIntact(from, to, readBytes)
		}
		return b, err
	}
}

// chunk returns an intact chunk. The log's batches replace those of a damaged one. They need not be all of them, because the
// checksum shows whether they cover the damage.
func (r *repair) chunk(ctx context.Context, i int) ([]byte, error) {
	b, err := r.index.ReadChunk(ctx, r.m.o.Store, i, nil)
	if !errors.Is(err, object.ErrDamaged) {
		return b, err
	}
	c, begin, log := r.index.Chunks[i], chunkBegin(r.index, i), r.p.Log()
	if !r.has(begin, c.End) {
		return nil, errDropped
	}
	from, to := max(begin, log.LocalStart()), min(c.End, log.AppendedEnd())
	own, err := io.ReadAll(&batchReader{next: r.localBatches(from, to)})
	if err != nil {
		return nil, err
	}
	b = make([]byte, c.Size)
	if err := r.m.o.Store.Get(ctx, r.key.String(), c.Pos, b); err != nil {
		return nil, err
	}
	if to == c.End {
		copy(b[max(0, len(b)-len(own)):], own)
	} else {
		copy(b, own)
	}
	switch {
	case c.Matches(b):
		return b, nil
	case from > begin || to < c.End:
		return nil, errPartial
	}
	return nil, errDiffers
}

// inherit returns what follows the object's batches. If that lacks the seed, it also returns the state before the batches.
func (r *repair) inherit(ctx context.Context) (t object.Trailer, before *engine.Seed, err error) {
	log := r.p.Log()
	t = object.Trailer{End: r.end, LastEpoch: log.EpochAt(r.end - 1), Aborted: log.AbortedTxns(r.key.Begin, r.end), Seed: r.seed}
	switch {
	case r.seed != nil:
	case r.key.Begin > r.at.Start:
		if t.Previous, before, err = r.readPredecessor(ctx); err != nil {
			return t, nil, err
		}
	case r.key.Begin < log.LocalStart():
		return t, nil, errPartial
	default:
		before = log.SeedAt(r.key.Begin)
	}
	if ix := r.index; ix != nil {
		t.LastEpoch, t.Aborted = ix.LastEpoch, ix.Aborted
		t.Previous = object.Manifest{Pages: ix.Manifest.Pages, Objects: ix.Manifest.Objects[:len(ix.Manifest.Objects)-1]}
	}
	return t, before, nil
}

// readPredecessor returns the manifest and the seed of the object before this one.
func (r *repair) readPredecessor(ctx context.Context) (m object.Manifest, _ *engine.Seed, _ error) {
	name, err := r.findPredecessor(ctx)
	if err != nil {
		return m, nil, err
	}
	ix, err := object.ReadIndex(ctx, r.m.o.Store, r.keyOf(name))
	var b []byte
	if err == nil {
		b, err = ix.ReadSeed(ctx, r.m.o.Store)
	}
	switch {
	case errors.Is(err, object.ErrDamaged) && r.key.Begin <= r.p.Log().LocalStart():
		return m, nil, lack("it no longer has the records of the object before, which is damaged too")
	case err != nil:
		return m, nil, fmt.Errorf("read the object before: %w", err)
	}
	seed, err := format.DecodeSeed(b)
	return ix.Manifest, seed, err
}

// findPredecessor returns the name of the object before this one.
func (r *repair) findPredecessor(ctx context.Context) (object.Name, error) {
	if r.index != nil || r.entry != nil {
		e, _, err := object.Find(ctx, r.m.o.Store, r.newest(), r.key.Begin-1)
		return e.Name, err
	}
	// Only the damaged manifest had the name, so the listing must leave no doubt.
	const unknown lack = "the object before it cannot be identified"
	standIn, err := object.ReadStandIn(ctx, r.m.o.Store, r.key, r.end)
	switch {
	case errors.Is(err, object.ErrDamaged), err == nil && standIn.EpochBefore != r.p.Log().EpochAt(r.key.Begin-1):
		return object.Name{}, unknown
	case err != nil:
		return object.Name{}, err
	}
	listed := standIn.Manifest.Objects
	err = store.Each(ctx, r.m.o.Store, r.key.Prefix(), func(o store.Info) error {
		key, ok := object.ParseKey(o.Key)
		if !ok || key.Begin < listed[0].Begin || key.Begin >= r.key.Begin || slices.ContainsFunc(listed, func(e object.Entry) bool { return e.Name == key.Name }) {
			return nil
		}
		rival, err := object.ReadIndex(ctx, r.m.o.Store, key)
		if errors.Is(err, object.ErrDamaged) || err == nil && rival.Entry().End == r.key.Begin {
			return unknown
		}
		return err
	})
	return listed[len(listed)-2].Name, err
}
