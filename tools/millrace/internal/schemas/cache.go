package schemas

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Registry is a client of one schema registry, with a cache. Options.Open returns one.
type Registry struct {
	api  *api
	file settingsFile
	now  func() time.Time

	mu    sync.Mutex
	cache map[int32]*entry
	bytes int // of the entries in cache
	// down is the last failure of the registry as a whole, until it responds again. The next request is due at retryAt.
	down    error
	retryAt time.Time
	// misses counts the ids of each Part that have failed before missesEnd.
	misses    [2]int
	missesEnd time.Time
}

// entry is the outcome for one id. Its other fields are written with Registry.mu held, and are constant once done is closed.
type entry struct {
	done chan struct{}
	compiled
	err     error
	expires time.Time // zero unless it has failed
}

// lookUp returns a schema. Callers that want the same id share one fetch.
func (r *Registry) lookUp(ctx context.Context, part Part, id int32) (compiled, error) {
	e, err := r.entryOf(part, id)
	if err != nil {
		return compiled{}, err
	}
	select {
	case <-e.done: // a cached schema is used even after ctx has ended
		return e.compiled, e.err
	default:
	}
	select {
	case <-e.done:
		return e.compiled, e.err
	case <-ctx.Done():
		return compiled{}, errors.New("the schema registry has not responded yet")
	}
}

// entryOf returns the entry to wait for, and starts its fetch if that is due.
func (r *Registry) entryOf(part Part, id int32) (*entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, e := r.now(), r.cache[id]
	if !now.Before(r.missesEnd) {
		r.misses, r.missesEnd = [2]int{}, now.Add(retryTime)
	}
	known := e != nil && (e.expires.IsZero() || now.Before(e.expires))
	switch {
	case known && (r.down == nil || e.schema != nil):
		return e, nil
	case r.down != nil:
		if !known && !now.Before(r.retryAt) {
			r.retryAt = now.Add(retryTime)
			r.start(part, id)
		}
		return nil, r.down
	case r.misses[part] >= missesMax:
		return nil, fmt.Errorf("the schema registry was not asked, because %d other ids of %ss have just failed", missesMax, part)
	}
	return r.start(part, id), nil
}

// start fetches a schema on a goroutine that ends within fetchTime. mu must be held.
func (r *Registry) start(part Part, id int32) *entry {
	e := &entry{done: make(chan struct{})}
	r.evict(id)
	r.cache[id] = e
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), fetchTime)
		defer cancel()
		c, err := r.api.fetch(ctx, id)

		r.mu.Lock()
		defer r.mu.Unlock()
		defer close(e.done)
		r.down = nil
		if _, down := errors.AsType[unavailable](err); down {
			r.down, r.retryAt = err, r.now().Add(retryTime)
		} else if err != nil {
			r.misses[part]++
		}
		if e.compiled, e.err = c, err; err != nil {
			e.expires = r.now().Add(retryTime)
		}
		if r.cache[id] == e {
			r.bytes += e.bytes
			r.trim(id)
		}
	}()
	return e
}

// trim evicts arbitrary entries but that of keep, until the cache is within its limits. mu must be held.
func (r *Registry) trim(keep int32) {
	for id := range r.cache {
		if len(r.cache) <= cachedMax && r.bytes <= cachedBytesMax {
			return
		}
		if id != keep {
			r.evict(id)
		}
	}
}

// evict forgets an id. mu must be held.
func (r *Registry) evict(id int32) {
	if e := r.cache[id]; e != nil {
		r.bytes -= e.bytes
		delete(r.cache, id)
	}
}
