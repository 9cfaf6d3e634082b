package check

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/broker/tier/store/simstore"
	"millrace/engine/batch"
)

func TestProbeLeavesNothingAndNamesTheStepThatFails(t *testing.T) {
	s := simstore.New(1)
	s.SetFaults(simstore.Faults{FlipBit: 1})
	steps := Probe(t.Context(), s)
	for _, step := range steps {
		if (step.Error != "") != (step.Operation == "get") {
			t.Errorf("%+v", step)
		}
	}
	if len(steps) != 4 || len(s.Keys()) != 0 {
		t.Errorf("%v left %q", steps, s.Keys())
	}
}

// putObjects stores n objects with one record each, and returns the index of the newest.
func putObjects(t *testing.T, s *simstore.Store, n int64) *object.Index {
	newest := &object.Index{}
	for offset := range n {
		one := batch.NewBuilder(offset, 0)
		one.Append(1, nil, nil, nil)
		data, b := one.Build(), object.NewBuilder(object.Key{Name: object.Name{Begin: offset}}, object.Options{})
		_, _ = b.Add(data)
		u, err := b.Finish(object.Trailer{Previous: newest.Manifest})
		if err != nil {
			t.Fatal(err)
		}
		newest = u.Index
		_ = s.Put(t.Context(), newest.Key.String(), u.Body(func() io.Reader { return bytes.NewReader(data) }))
	}
	return newest
}

func TestMissingObjectsAreFoundAndDamagedOnesWithDeep(t *testing.T) {
	s := simstore.New(1)
	newest := putObjects(t, s, 4)
	s.Damage(s.Keys()[2], 30)
	s.Remove(s.Keys()[1])
	for depth, want := range map[Depth]int{Listing: 1, Index: 1, Deep: 2} {
		if r, err := Partition(t.Context(), s, newest.Key, 0, 4, Options{Depth: depth}); err != nil || r.Objects != 4 || len(r.Damage) != want || r.Damage[0].Begin != 1 {
			t.Errorf("depth %d: %+v, %v", depth, r, err)
		}
	}
	s.Damage(newest.Key.String(), int(newest.Size)-1)
	if r, err := Partition(t.Context(), s, newest.Key, 0, 4, Options{}); err != nil || r.Objects != 4 || len(r.Damage) != 2 || r.Damage[1].Begin != 3 {
		t.Errorf("with a damaged manifest: %+v, %v", r, err)
	}
}

func TestAnObjectThatABrokerHasFailedToReadIsVerifiedWhole(t *testing.T) {
	s := simstore.New(1)
	newest, key := putObjects(t, s, 4), s.Keys()[2]
	s.Damage(key, 30)
	r, err := Partition(t.Context(), s, newest.Key, 0, 4, Options{Depth: Listing, Suspects: map[string]bool{key: true}})
	if err != nil || len(r.Damage) != 1 || r.Damage[0].Begin != 2 {
		t.Errorf("%+v, %v", r, err)
	}
}

// picky is a store that lists some objects without sending them, and takes none above a size.
type picky struct {
	store.Store
	archived []string
	limit    int64
}

func (s picky) Tail(ctx context.Context, key string, n int) ([]byte, int64, error) {
	if slices.Contains(s.archived, key) {
		return nil, 0, store.ErrRefused
	}
	return s.Store.Tail(ctx, key, n)
}

func (s picky) Put(ctx context.Context, key string, body store.Body) error {
	if body.Size > s.limit {
		return store.ErrRefused
	}
	return s.Store.Put(ctx, key, body)
}

func TestRefusedObjectsAreNamedAndAreNoDamage(t *testing.T) {
	s := simstore.New(1)
	newest, keys := putObjects(t, s, 20), s.Keys()
	s.Remove(keys[17])
	r, err := Partition(t.Context(), picky{Store: s, archived: append(keys[6:10:10], keys[15])}, newest.Key, 0, 20, Options{Depth: Index})
	text := store.ErrRefused.Error()
	if err != nil || r.Objects != 20 || len(r.Damage) != 1 || !slices.Equal(r.Refused, []Damage{{Begin: 6, End: 10, Error: text}, {Begin: 15, End: 16, Error: text}}) {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestALimitOnTheSizeOfObjectsIsFound(t *testing.T) {
	s := simstore.New(1)
	limited := picky{Store: s, limit: object.MaxBytes}
	step := ProbeSize(t.Context(), limited, Probe(t.Context(), limited))
	if step == nil || !strings.Contains(step.Error, "not one of 129 MiB") || len(s.Keys()) != 0 {
		t.Errorf("%+v left %q", step, s.Keys())
	}
	if step := ProbeSize(t.Context(), s, []Step{{Operation: "delete", Error: "locked"}}); step != nil {
		t.Errorf("a store that deletes nothing has got a large object: %+v", step)
	}
}
