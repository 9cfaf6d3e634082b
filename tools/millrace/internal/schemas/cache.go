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
	api        *api
	file       settingsFile
	valuesOnly bool
	now        func() time.Time

	mu    sync.Mutex
	cache map[lookup]*entry
	// shared has the schemas of the entries in cache, each once, and bytes is their size.
	shared map[digest]*sharedSchema
	bytes  int
	// down is the last failure of the registry as a whole, until it responds again. The next request is due at retryAt.
	down    error
	retryAt time.Time
	// timeouts counts the last fetches that were all slow.
	timeouts int
	// misses counts the ids that have failed before missesEnd, by subject.
	misses    map[string]int
	missesEnd time.Time
}

// lookup is an id where it was found. In another topic it can mean a schema of another context.
type lookup struct {
	schemaID
	topic string
	part  Part
}

// subject returns the one that serializers use by default.
func (l lookup) subject() string { return l.topic + "-" + l.part.String() }

// entry is the outcome of a fetch. The fields from outcome on are written with Registry.mu held, and are constant once done is closed.
type entry struct {
	done chan struct{}
	// overdue is closed when the fetch has taken longer than one request may.
	overdue chan struct{}
	// before is used until done is closed, unless it is nil. A schema thus makes records wait only once, even if it is slow.
	before *outcome
	outcome
	expires time.Time // zero unless another attempt may bring more
}

type sharedSchema struct {
	compiled
	entries int
}

type outcome struct {
	compiled
	err error
}

// lookUp returns a schema. Callers that want the same one share a fetch.
func (r *Registry) lookUp(ctx context.Context, l lookup) (compiled, error) {
	e, err := r.entryOf(l)
	if err != nil {
		return compiled{}, err
	}
	select {
	case <-e.done: // a cached schema is used even after ctx has ended
		return e.compiled, e.err
	default:
	}
	if e.before != nil {
		return e.before.compiled, e.before.err
	}
	var overdue <-chan struct{}
	if _, hurries := ctx.Deadline(); hurries {
		overdue = e.overdue
	}
	select {
	case <-e.done:
		return e.compiled, e.err
	case <-overdue:
	case <-ctx.Done():
	}
	return compiled{}, errors.New("the schema registry has not responded yet")
}

// entryOf returns the entry to wait for, and starts its fetch if that is due.
func (r *Registry) entryOf(l lookup) (*entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, e := r.now(), r.cache[l]
	known := e != nil && (e.expires.IsZero() || now.Before(e.expires))
	usable := e != nil && (e.schema != nil || e.before != nil && e.before.schema != nil)
	switch {
	case known && r.down == nil, usable && (known || r.down != nil):
		return e, nil
	case r.down != nil:
		if !known && !now.Before(r.retryAt) {
			r.retryAt = now.Add(retryTime)
			r.start(l)
		}
		return nil, r.down
	}
	if !now.Before(r.missesEnd) {
		r.misses, r.missesEnd = map[string]int{}, now.Add(retryTime)
	}
	if !usable && r.misses[l.subject()] >= missesMax {
		return nil, notFound{fmt.Errorf("the schema registry was not asked, because %d other ids of %ss have just failed", missesMax, l.part)}
	}
	return r.start(l), nil
}

// start fetches a schema on a goroutine that ends within fetchTime. mu must be held, and no fetch of it may be running.
func (r *Registry) start(l lookup) *entry {
	e := &entry{done: make(chan struct{}), overdue: make(chan struct{})}
	if old := r.cache[l]; old != nil && (old.schema != nil || is[slow](old.err)) {
		e.before = new(old.outcome)
	}
	r.evict(l)
	r.cache[l] = e
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), fetchTime)
		defer cancel()
		defer time.AfterFunc(r.api.requestTime*11/10, func() { close(e.overdue) }).Stop()
		c, err := r.api.fetch(ctx, l)

		r.mu.Lock()
		defer r.mu.Unlock()
		defer close(e.done)
		r.learn(l, err, e.before == nil)
		if e.outcome = (outcome{c, err}); err != nil && e.before != nil && e.before.schema != nil {
			e.outcome = *e.before
		}
		if e.err != nil || e.incomplete {
			e.expires = r.now().Add(retryTime)
		}
		if r.cache[l] == e {
			r.share(e)
			r.trim(l)
		}
	}()
	return e
}

// learn notes what the end of a fetch says about the registry. awaited reports that records may have waited. mu must be held.
func (r *Registry) learn(l lookup, err error, awaited bool) {
	if !is[slow](err) {
		r.timeouts = 0
	} else if awaited {
		r.timeouts++
	}
	if r.down = nil; is[unavailable](err) || awaited && r.timeouts >= slowMax {
		r.down, r.retryAt = err, r.now().Add(retryTime)
	} else if err != nil {
		r.misses[l.subject()]++
	}
}

// share lets an entry of the cache use the schema that is already there for another topic. mu must be held.
func (r *Registry) share(e *entry) {
	if e.schema == nil {
		return
	}
	s := r.shared[e.digest]
	if s == nil {
		s = &sharedSchema{compiled: e.compiled}
		r.shared[e.digest], r.bytes = s, r.bytes+s.bytes
	}
	e.compiled = s.compiled
	s.entries++
}

// trim evicts arbitrary entries but that of keep, until the cache is within its limits. mu must be held.
func (r *Registry) trim(keep lookup) {
	for l := range r.cache {
		if len(r.cache) <= lookupsMax && len(r.shared) <= cachedMax && r.bytes <= cachedBytesMax {
			return
		}
		if l != keep {
			r.evict(l)
		}
	}
}

// evict forgets a schema. mu must be held.
func (r *Registry) evict(l lookup) {
	e := r.cache[l]
	if delete(r.cache, l); e == nil || e.schema == nil {
		return
	}
	s := r.shared[e.digest]
	if s.entries--; s.entries == 0 {
		r.bytes -= s.bytes
		delete(r.shared, e.digest)
	}
}
