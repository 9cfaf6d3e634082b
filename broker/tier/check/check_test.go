package check

import (
	"bytes"
	"io"
	"testing"

	"millrace/broker/tier/object"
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

func TestMissingObjectsAreFoundAndDamagedOnesWithDeep(t *testing.T) {
	s := simstore.New(1)
	newest := &object.Index{}
	for offset := range int64(4) {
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
	s.Damage(s.Keys()[2], 30)
	s.Remove(s.Keys()[1])
	for deep, want := range map[bool]int{false: 1, true: 2} {
		if r, err := Partition(t.Context(), s, newest.Key, 0, 4, deep); err != nil || r.Objects != 4 || len(r.Damage) != want || r.Damage[0].Begin != 1 {
			t.Errorf("deep %t: %+v, %v", deep, r, err)
		}
	}
	s.Damage(newest.Key.String(), int(newest.Size)-1)
	if r, err := Partition(t.Context(), s, newest.Key, 0, 4, false); err != nil || r.Objects != 4 || len(r.Damage) != 2 || r.Damage[1].Begin != 3 {
		t.Errorf("with a damaged manifest: %+v, %v", r, err)
	}
}
