package check

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
)

// Step is one operation of a probe.
type Step struct {
	Operation string  `json:"operation"`
	Millis    float64 `json:"millis"`
	Error     string  `json:"error,omitempty"`
}

// Probe writes, reads, lists and deletes an object. It stops if the object cannot be written.
func Probe(ctx context.Context, s store.Store) (steps []Step) {
	prefix := "checks/" + rand.Text() + "/"
	key := prefix + "probe"
	data := make([]byte, 256<<10)
	_, _ = rand.Read(data)
	step := func(operation string, run func() error) bool {
		start := time.Now()
		err := run()
		steps = append(steps, Step{Operation: operation, Millis: float64(time.Since(start).Microseconds()) / 1000})
		if err != nil {
			steps[len(steps)-1].Error = err.Error()
		}
		return err == nil
	}
	if !step("put", func() error { return s.Put(ctx, key, store.Bytes(data)) }) {
		return steps
	}
	step("get", func() error {
		part := make([]byte, 1000)
		tail, _, err := s.Tail(ctx, key, 1000)
		if err == nil {
			err = s.Get(ctx, key, 500, part)
		}
		if err == nil && (!bytes.Equal(part, data[500:1500]) || !bytes.Equal(tail, data[len(data)-1000:])) {
			return errors.New("the store returns other bytes than it was given")
		}
		return err
	})
	step("list", func() error {
		keys, err := list(ctx, s, prefix)
		if err == nil && !keys[key] {
			return errors.New("the listing lacks the object that was just written")
		}
		return err
	})
	step("delete", func() error {
		if err := s.Delete(ctx, key); err != nil {
			return err
		}
		_, _, err := s.Tail(ctx, key, 1)
		switch {
		case err == nil:
			return errors.New("the object can still be read")
		case errors.Is(err, store.ErrNotFound):
			return nil
		}
		return fmt.Errorf("the store does not say that the object is gone: %w", err)
	})
	return steps
}

func list(ctx context.Context, s store.Store, prefix string) (map[string]bool, error) {
	keys := map[string]bool{}
	return keys, store.Each(ctx, s, prefix, func(o store.Info) error {
		keys[o.Key] = true
		return nil
	})
}

// Damage is a range of offsets that cannot be read, in whole or in part.
type Damage struct {
	Begin int64  `json:"begin"`
	End   int64  `json:"end"`
	Error string `json:"error"`
}

// Result describes the objects of a partition.
type Result struct {
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	Damage  []Damage `json:"damage,omitempty"`
}

// Partition checks that the objects with the offsets from start to end exist. With deep it also verifies all their bytes. An
// error means that the store cannot be used.
func Partition(ctx context.Context, s store.Store, newest object.Key, start, end int64, deep bool) (r Result, err error) {
	listed, err := list(ctx, s, newest.Prefix())
	if err != nil {
		return r, err
	}
	var outage error
	err = object.Survey(ctx, s, newest, start, end, func(e object.Entry) bool {
		r.Objects, r.Bytes, start = r.Objects+1, r.Bytes+e.Bytes, e.End
		key := object.Key{Partition: newest.Partition, Name: e.Name}
		if !deep && listed[key.String()] && !e.IsStandIn() {
			return true
		}
		ix, err := object.ReadIndex(ctx, s, key) // a listing may be stale
		if err == nil && deep {
			err = ix.Verify(ctx, s)
		}
		if errors.Is(err, object.ErrDamaged) {
			r.Damage, err = append(r.Damage, Damage{e.Begin, e.End, err.Error()}), nil
		}
		outage = err
		return err == nil
	})
	if errors.Is(err, object.ErrDamaged) { // a manifest, without which the rest cannot be found
		r.Damage, err = append(r.Damage, Damage{start, end, err.Error()}), nil
	}
	return r, errors.Join(err, outage)
}
