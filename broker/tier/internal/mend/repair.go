package mend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"millrace/broker/replica"
	"millrace/broker/tier/object"
	"millrace/engine"
	"millrace/engine/batch"
)

// lack is the error of a repair that this replica can never do.
type lack string

func (l lack) Error() string { return string(l) }

const (
	errDropped lack = "it no longer has the records"
	errPartial lack = "it has only some of the records"
	errDiffers lack = "its batches differ from those that were uploaded"
)

// errNeedless means that the partition no longer has the object, or that it is intact.
var errNeedless = errors.New("the object needs no repair")

// repair is one attempt at an object. The batches come from the object's intact chunks and from the log, and the rest from the
// object's intact parts, its predecessor and the log.
type repair struct {
	m   *Mender
	key object.Key
	// needed is false once it is known that this replica has none of the records that the store cannot serve.
	needed bool

	p     *replica.Partition
	at    replica.Stored
	end   int64
	entry *object.Entry // from the manifest of a later object; nil if only the object's own manifest has it
	page  *object.Page  // the page of which the object is the holder, if any

	index *object.Index // nil if it is damaged
	seed  []byte        // nil if it is damaged
}

// run returns the outcome, and an error unless that is intact or repaired.
func (r *repair) run(ctx context.Context) (string, error) {
	var err error
	for _, step := range []func(context.Context) error{r.findReplica, r.locate, r.examine, r.upload} {
		if err = step(ctx); err != nil {
			break
		}
	}
	switch {
	case err == nil:
		return repaired, nil
	case errors.Is(err, errNeedless):
		return intact, nil
	case errors.As(err, new(lack)):
		return impossible, err
	}
	return postponed, err
}

func (r *repair) findReplica(context.Context) error {
	replicas := r.m.replicas(r.key.Partition)
	switch r.p = r.m.replica(r.key.Partition); {
	case len(replicas) == 0:
		return errNeedless
	case !slices.Contains(replicas, r.m.o.NodeID):
		r.needed = false
		return errDropped
	case r.p == nil:
		return errors.New("its replica is out of service")
	}
	switch r.at = r.p.Stored(); {
	case r.at.Run != r.key.Run || r.at.End <= r.key.Begin:
		return errors.New("its metadata does not have the object yet")
	case !r.at.HasObjects():
		return errNeedless
	}
	return nil
}

func (r *repair) keyOf(name object.Name) object.Key {
	return object.Key{Partition: r.key.Partition, Name: name}
}

func (r *repair) newest() object.Key { return r.keyOf(object.Name(r.at.Newest)) }

// locate finds the object's end in the manifests, which also proves that the object was committed.
func (r *repair) locate(ctx context.Context) error {
	if r.end = r.at.End; r.key == r.newest() {
		return r.checkEnd()
	}
	ix, err := object.ReadIndex(ctx, r.m.o.Store, r.newest())
	if err != nil {
		return err
	}
	rest := ix.Manifest.From(r.key.Begin)
	if len(rest.Pages) > 0 {
		page := rest.Pages[0]
		if r.end = page.End; page.Holder == r.key.Name {
			r.page = &page
		}
		if err := r.checkEnd(); err != nil || r.page != nil {
			return err
		}
		if ix, err = object.ReadIndex(ctx, r.m.o.Store, r.keyOf(page.Holder)); err != nil {
			return err
		}
		rest = ix.Manifest.From(r.key.Begin)
	}
	if len(rest.Objects) == 0 || rest.Objects[0].Name != r.key.Name {
		return errNeedless
	}
	r.entry, r.end = &rest.Objects[0], rest.Objects[0].End
	return r.checkEnd()
}

// checkEnd ends the attempt at an object that lies below the log start or the local start.
func (r *repair) checkEnd() error {
	switch {
	case r.end <= r.at.Start:
		return errNeedless
	case r.end <= r.p.Log().LocalStart():
		r.needed = false
		return errDropped
	}
	return nil
}

// has reports whether the log has some of the offsets between from and to.
func (r *repair) has(from, to int64) bool {
	return max(from, r.p.Log().LocalStart()) < min(to, r.p.Log().AppendedEnd())
}

// examine reads the object, and finds out which parts are damaged.
func (r *repair) examine(ctx context.Context) (err error) {
	s := r.m.o.Store
	if r.index, err = object.ReadIndex(ctx, s, r.key); err != nil {
		if r.needed = r.has(r.key.Begin, r.end); errors.Is(err, object.ErrDamaged) {
			return r.checkLog()
		}
		return err
	}
	var buf []byte
	damaged, needed := false, false
	for i, c := range r.index.Chunks {
		switch buf, err = r.index.ReadChunk(ctx, s, i, buf); {
		case errors.Is(err, object.ErrDamaged):
			damaged, needed = true, needed || r.has(chunkBegin(r.index, i), c.End)
		case err != nil:
			return err
		}
	}
	switch r.seed, err = r.index.ReadSeed(ctx, s); {
	case err == nil && !damaged:
		return errNeedless
	case err != nil && !errors.Is(err, object.ErrDamaged):
		return err
	}
	r.needed = needed
	return nil
}

// checkLog returns an error unless the log can replace the whole object without the checksums of its index.
func (r *repair) checkLog() error {
	log := r.p.Log()
	rp := r.m.o.Image().TopicByID(r.key.Topic).Partition(r.key.Index)
	inSync := rp != nil && slices.Contains(rp.ISR, r.m.o.NodeID)
	switch epoch := log.EpochAt(r.end - 1); {
	case log.LocalStart() > r.key.Begin:
		return errPartial
	case r.p.LastStableOffset() < r.end && inSync:
		return errors.New("it does not know yet that the records are committed")
	case r.p.LastStableOffset() < r.end:
		return errPartial
	case r.key == r.newest() && epoch != r.at.Epoch, !inSync && r.p.LostSince(epoch):
		return errDiffers
	}
	return nil
}

// upload writes the object anew, and reads it back.
func (r *repair) upload(ctx context.Context) error {
	s := r.m.o.Store
	trailer, seed, err := r.inherit(ctx)
	if err != nil {
		return err
	}
	// The object closes no page, so its manifest lists all that the original did.
	builder := object.NewBuilder(r.key, object.Options{MD5: s.NeedsMD5(), PageObjects: math.MaxInt})
	if err := addBatches(builder, seed, r.batches(ctx)); err != nil {
		return err
	}
	if trailer.Seed == nil {
		trailer.Seed = r.finishSeed(seed, trailer.LastEpoch)
	}
	u, err := builder.Finish(trailer)
	if err != nil {
		return err
	}
	if err := r.compare(u.Index); err != nil {
		return err
	}
	if err := r.m.o.CheckOwner(ctx); err != nil {
		return err
	}
	if err := s.Put(ctx, r.key.String(), u.Body(func() io.Reader { return &batchReader{next: r.batches(ctx)} })); err != nil {
		return fmt.Errorf("upload: %w", err)
	}
	if err := u.Confirm(ctx, s); err != nil {
		return err
	}
	return u.Index.Verify(ctx, s)
}

// addBatches adds all batches of a source to an object, and to its seed unless that is nil.
func addBatches(builder *object.Builder, seed *engine.Seed, next source) error {
	for {
		b, err := next()
		if err != nil || len(b) == 0 {
			return err
		}
		for len(b) > 0 {
			size, err := batch.PeekSize(b)
			if err != nil || size > len(b) {
				return errors.Join(err, batch.ErrShort)
			}
			h, err := builder.Add(b[:size])
			if err != nil {
				return err
			}
			if seed != nil {
				seed.Apply(b[:size], &h)
			}
			b = b[size:]
		}
	}
}

func (r *repair) finishSeed(seed *engine.Seed, lastEpoch int32) []byte {
	if lastEpoch > seed.LastEpoch() { // the object ends in a hole
		seed.Epochs.Assign(lastEpoch, r.end-1)
	}
	seed.Finish(r.end, r.at.Start, r.m.o.Now().UnixMilli(), math.MaxInt64)
	return seed.AppendTo(nil)
}

// compare returns an error unless a new index agrees with all that is known of the original.
func (r *repair) compare(ix *object.Index) error {
	same := ix.Entry().End == r.end
	switch {
	case r.index != nil:
		same = same && describes(r.index.Entry(), ix.Entry())
	case r.entry != nil:
		same = same && describes(*r.entry, ix.Entry())
	case r.page != nil:
		if _, err := ix.PageEntries(*r.page); err != nil {
			return lack("the objects before it are deleted, and its manifest must list them")
		}
		same = same && bytesOf(ix.Manifest.From(r.page.Begin)) == r.page.Bytes
	case r.at.Start < r.at.OldestEnd: // otherwise the pointer counts too much
		same = same && bytesOf(ix.Manifest.From(r.at.Start)) == r.at.Bytes
	}
	if !same {
		return errDiffers
	}
	return nil
}

func bytesOf(m object.Manifest) (bytes int64) {
	for _, p := range m.Pages {
		bytes += p.Bytes
	}
	for _, e := range m.Objects {
		bytes += e.Bytes
	}
	return bytes
}

// describes reports whether a stored entry is that of a rebuilt object. Earlier versions did not raise the time of an object in which
// only some records have timestamps.
func describes(stored, rebuilt object.Entry) bool {
	if rebuilt.MaxTimestamp == rebuilt.UploadedBy() {
		stored.MaxTimestamp = max(stored.MaxTimestamp, rebuilt.MaxTimestamp)
	}
	return stored == rebuilt
}
