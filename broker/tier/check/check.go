package check

import (
	"context"
	"errors"
	"io/fs"
	"sync"

	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
)

// parallelReads is the number of objects of a partition whose indexes are read at once.
const parallelReads = 8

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
	// Object is the key of the damaged object.
	Object string `json:"object,omitempty"`
	// Obstacle says why no replica has uploaded the object again. Final is true if none ever can, and Held if one keeps some
	// of the records.
	Obstacle string `json:"obstacle,omitempty"`
	Final    bool   `json:"final,omitempty"`
	Held     bool   `json:"held,omitempty"`
}

func damageOf(begin, end int64, err error) Damage {
	d := Damage{Begin: begin, End: end, Error: err.Error()}
	if key, ok := object.DamagedKey(err); ok {
		d.Object = key.String()
	}
	return d
}

// Result describes the objects of a partition.
type Result struct {
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	Damage  []Damage `json:"damage,omitempty"`
	// Refused has the objects that the store does not send, which may be intact. Neighbors are one range with the first error.
	Refused []Damage `json:"refused,omitempty"`
	// Repaired has the damage that is gone, because a replica has uploaded the object again.
	Repaired []Damage `json:"repaired,omitempty"`
	// Incomplete is true if a damaged manifest has hidden some objects.
	Incomplete bool `json:"-"`
}

// Depth says how much of each object is read.
type Depth int

// The depths of a check.
const (
	Listing Depth = iota // nothing, if the store lists the object
	Index                // its index, which shows that the store sends the object
	Deep                 // all its bytes
)

// Options say how Partition checks.
type Options struct {
	Depth Depth
	// Suspects has the keys of objects that are verified whole at every depth.
	Suspects map[string]bool
}

// Partition checks the objects with the offsets from start to end. An error means that the store cannot be used.
func Partition(ctx context.Context, s store.Store, newest object.Key, start, end int64, o Options) (Result, error) {
	c := &checker{store: s, partition: newest.Partition, Options: o}
	if o.Depth == Listing {
		var err error
		if c.listed, err = list(ctx, s, newest.Prefix()); err != nil {
			return Result{}, err
		}
	}
	err := object.Survey(ctx, s, newest, start, end, func(e object.Entry) bool {
		// A deep check needs memory for a chunk of each object that it reads.
		if start, c.waiting = e.End, append(c.waiting, e); len(c.waiting) == parallelReads || o.Depth == Deep {
			c.readWaiting(ctx)
		}
		return c.outage == nil
	})
	c.readWaiting(ctx)
	if errors.Is(err, object.ErrDamaged) { // a manifest, without which the rest cannot be found
		c.result.Damage, c.result.Incomplete, err = append(c.result.Damage, damageOf(start, end, err)), true, nil
	}
	return c.result, errors.Join(err, c.outage)
}

// checker is the state of one call of Partition.
type checker struct {
	Options
	store     store.Store
	partition object.Partition
	listed    map[string]bool // nil unless the depth is Listing
	waiting   []object.Entry
	result    Result
	outage    error
}

// readWaiting reads the waiting objects in parallel, and adds them to the result in their order.
func (c *checker) readWaiting(ctx context.Context) {
	errs := make([]error, len(c.waiting))
	var reads sync.WaitGroup
	for i, e := range c.waiting {
		reads.Go(func() { errs[i] = c.read(ctx, e) })
	}
	reads.Wait()
	for i, e := range c.waiting {
		c.add(e, errs[i])
	}
	c.waiting = c.waiting[:0]
}

func (c *checker) read(ctx context.Context, e object.Entry) error {
	key := object.Key{Partition: c.partition, Name: e.Name}
	whole := c.Depth == Deep || c.Suspects[key.String()]
	if !whole && c.listed[key.String()] && !e.IsStandIn() { // a listing may be stale, so it proves no absence
		return nil
	}
	ix, err := object.ReadIndex(ctx, c.store, key)
	if err == nil && whole {
		err = ix.Verify(ctx, c.store)
	}
	return err
}

func (c *checker) add(e object.Entry, err error) {
	r := &c.result
	r.Objects, r.Bytes = r.Objects+1, r.Bytes+e.Bytes
	switch n := len(r.Refused); {
	case err == nil:
	case errors.Is(err, object.ErrDamaged):
		r.Damage = append(r.Damage, damageOf(e.Begin, e.End, err))
	case !errors.Is(err, store.ErrRefused) && !errors.Is(err, fs.ErrPermission):
		if c.outage == nil {
			c.outage = err
		}
	case n > 0 && r.Refused[n-1].End == e.Begin:
		r.Refused[n-1].End = e.End
	default:
		r.Refused = append(r.Refused, damageOf(e.Begin, e.End, err))
	}
}
