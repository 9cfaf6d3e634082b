package reader

import (
	"errors"
	"io"
	"slices"
	"testing"

	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
)

// oneEpoch is a log whose records all have the same leader epoch.
type oneEpoch int32

func (e oneEpoch) EpochAt(int64) int32 { return int32(e) }

// damagedAt returns a world with eight objects, of which the third and the sixth close a page, and one has lost its index.
func damagedAt(t *testing.T, damaged int) (*world, []object.Key) {
	w := newWorld(t, cache.Options{MemoryBytes: 1 << 20}, 8)
	var keys []object.Key
	for _, text := range w.store.Keys() {
		key, _ := object.ParseKey(text)
		keys = append(keys, key)
	}
	w.store.Damage(keys[damaged].String(), len(w.store.Peek(keys[damaged].String()))-1)
	w.view.Log = oneEpoch(0)
	return w, keys
}

func TestDamagedManifestCostsOnlyItsOwnRecords(t *testing.T) {
	for _, damaged := range []int{2, 7} {
		w, keys := damagedAt(t, damaged)
		for i, key := range keys {
			data, found, err := w.read(w.from(key.Begin))
			if i == damaged != errors.Is(err, object.ErrDamaged) || i != damaged && (len(data) == 0 || found.NextOffset <= key.Begin) {
				t.Errorf("object %d is damaged, and object %d gives %d bytes, %v", damaged, i, len(data), err)
			}
		}
		search := func(ts int64) (found Found, err error) {
			err = w.await(func(wake func()) (err error) {
				found, err = w.Search(w.view, ts, wake)
				return err
			})
			return found, err
		}
		if found, err := search(0); err != nil || found != w.records[0] {
			t.Errorf("a search before the damage: %+v, %v", found, err)
		}
		if found, err := search(1 << 40); damaged == 7 && !errors.Is(err, object.ErrDamaged) {
			t.Errorf("a search skips the damaged object: %+v, %v", found, err)
		}
		if !slices.Contains(w.damaged, keys[damaged]) {
			t.Errorf("reported %v", w.damaged)
		}
	}
}

func TestStandInIsRefusedInDoubt(t *testing.T) {
	for name, change := range map[string]func(*world, []object.Key){
		"the log has another epoch":      func(w *world, _ []object.Key) { w.view.Log = oneEpoch(1) },
		"the previous object is missing": func(w *world, keys []object.Key) { w.store.Remove(keys[6].String()) },
		"a copy has uploaded the offsets": func(w *world, keys []object.Key) {
			b := object.NewBuilder(object.Key{Name: object.Name{Begin: keys[6].Begin}}, object.Options{})
			u, err := b.Finish(object.Trailer{End: keys[7].Begin})
			if err != nil || w.store.Put(t.Context(), u.Index.Key.String(), u.Body(func() io.Reader { return nil })) != nil {
				t.Fatal(err)
			}
		},
	} {
		w, keys := damagedAt(t, 7)
		change(w, keys)
		if _, _, err := w.read(w.from(0)); !errors.Is(err, object.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
