package object

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"millrace/broker/tier/store"
)

// candidatesMax is the number of objects among which ReadStandIn looks. It is above the number of uploads that a leader can
// have in flight.
const candidatesMax = 64

// StandIn replaces the index of a damaged object for finding the earlier objects. It is only for reading: a listing cannot
// prove which objects were committed, so nothing may be deleted or uploaded on its word alone.
type StandIn struct {
	// Index has only Key and Manifest. The damaged object's own line has no size, and the timestamp math.MaxInt64.
	*Index
	// EpochBefore is the leader epoch of the last record before the damaged object. A caller that knows the partition's epochs
	// must compare it, because an upload that was never committed may be from before an unclean election.
	EpochBefore int32
}

// ReadStandIn finds the object before a damaged one that ends at end, and extends its manifest. Only objects of the newest
// earlier leader epoch count, because a leader continues its predecessor's pointer. The error is ErrDamaged if there is no
// such object, or if several differ, as those of a copy of the cluster do.
func ReadStandIn(ctx context.Context, s store.Store, key Key, end int64) (StandIn, error) {
	var earlier []Name
	err := store.Each(ctx, s, key.Prefix(), func(o store.Info) error {
		if k, ok := ParseKey(o.Key); ok && k.Partition == key.Partition && k.Begin < key.Begin && k.Epoch <= key.Epoch {
			earlier = append(earlier, k.Name)
		}
		return nil
	})
	if err != nil {
		return StandIn{}, err
	}
	slices.SortStableFunc(earlier, func(a, b Name) int { return cmp.Or(cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(b.Begin, a.Begin)) })
	var previous *Index
	for _, name := range earlier[:min(len(earlier), candidatesMax)] {
		if name.Epoch != earlier[0].Epoch {
			break
		}
		switch ix, err := ReadIndex(ctx, s, Key{key.Partition, name}); {
		case errors.Is(err, ErrDamaged):
		case err != nil:
			return StandIn{}, err
		case ix.Entry().End != key.Begin:
		case previous == nil:
			previous = ix
		case !slices.Equal(ix.Chunks, previous.Chunks):
			return StandIn{}, damaged(key, errors.New("several objects could be the one before it"))
		}
	}
	if previous == nil {
		return StandIn{}, damaged(key, errors.New("the object before it cannot be found either"))
	}
	m := previous.Manifest
	m.Objects = append(slices.Clip(m.Objects), Entry{Name: key.Name, End: end, MaxTimestamp: math.MaxInt64})
	return StandIn{&Index{Key: key, Manifest: m}, previous.LastEpoch}, nil
}

// IsStandIn reports whether the entry is the line that a StandIn has for its damaged object.
func (e Entry) IsStandIn() bool { return e.Bytes == 0 && e.MaxTimestamp == math.MaxInt64 }

// Survey is Walk for a report on the objects up to end: it passes a damaged manifest if that has a StandIn.
func Survey(ctx context.Context, s store.Store, newest Key, from, end int64, visit func(Entry) bool) error {
	return walk(newest, from, visit, func(key Key, pageEnd int64) (*Index, error) {
		ix, err := ReadIndex(ctx, s, key)
		if !errors.Is(err, ErrDamaged) {
			return ix, err
		}
		standIn, failure := ReadStandIn(ctx, s, key, cmp.Or(pageEnd, end))
		if errors.Is(failure, ErrDamaged) {
			return nil, err
		}
		return standIn.Index, failure
	})
}
