package schemas

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

type reference struct {
	Name    string `json:"name"` // the full name of an Avro type, or the path of a Protobuf import
	Subject string `json:"subject"`
	Version int    `json:"version"`

	artifact artifact // takes the place of Subject and Version in Apicurio's own API
}

// version is what a reference leads to.
type version struct {
	subject  string // with its context
	number   int    // the latest unless it is positive
	artifact artifact
}

// subjectContext matches the context at the beginning of a qualified subject.
var subjectContext = regexp.MustCompile(`^:\.[^:]*:`)

// from returns the version that a schema of a subject means. A reference without a context is in that of its schema.
func (r reference) from(subject string) version {
	v := version{r.Subject, r.Version, r.artifact}
	if !subjectContext.MatchString(v.subject) && isSegment(v.subject) {
		v.subject = subjectContext.FindString(subject) + v.subject
	}
	return v
}

// isSegment reports whether a name can be a segment of a path, and does not lead to another path.
func isSegment(name string) bool { return strings.Trim(name, ".") != "" }

// imported is the text of a reference, or why the registry has not given it out. Records that do not need it are decoded anyway.
type imported struct {
	name, text string
	err        error
}

// pendingSource is the request for a version. Its other fields are constant once done is closed.
type pendingSource struct {
	done chan struct{}
	source
	err error
}

// imports returns the references of a schema and theirs, each after those that it refers to. The first one with a name counts, as
// in Confluent's clients, which also ends a cycle.
func (d *download) imports(ctx context.Context, root source) (all []imported, err error) {
	seen := map[string]bool{}
	var follow func(source) error
	follow = func(s source) error {
		d.prefetch(ctx, s)
		for _, ref := range s.References {
			if seen[ref.Name] {
				continue
			}
			if seen[ref.Name] = true; len(seen) > referencesMax {
				return fmt.Errorf("the schema has more than %d references", referencesMax)
			}
			p := d.start(ctx, ref.from(s.Subject), true)
			switch <-p.done; {
			case is[notFound](p.err), is[denied](p.err) && !is[unavailable](p.err):
				all = append(all, imported{name: ref.Name, err: p.err})
				continue
			case p.err != nil:
				return ofOneSchema(p.err)
			}
			if err := follow(p.source); err != nil {
				return err
			}
			all = append(all, imported{name: ref.Name, text: p.Schema})
		}
		return nil
	}
	err = follow(root)
	return all, err
}

// ofOneSchema keeps the failure of a reference from other schemas, because the registry has just responded.
func ofOneSchema(err error) error {
	if e, ok := errors.AsType[unavailable](err); ok {
		return e.error
	}
	return err
}

// prefetch starts the requests for the references of a schema, so that they do not wait for each other.
func (d *download) prefetch(ctx context.Context, s source) {
	for _, ref := range s.References {
		d.start(ctx, ref.from(s.Subject), false)
	}
}

// start requests a version once. One that is not needed yet is left out beyond referencesMax, and the result is then nil.
func (d *download) start(ctx context.Context, v version, needed bool) *pendingSource {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.pending[v]
	if p != nil || !needed && len(d.pending) >= referencesMax {
		return p
	}
	p = &pendingSource{done: make(chan struct{})}
	d.pending[v] = p
	go func() {
		defer close(p.done)
		if p.source, p.err = d.version(ctx, v); p.err == nil {
			d.prefetch(ctx, p.source)
		}
	}()
	return p
}

// version returns a version from the cache, or requests it in its turn. It waits up to requestTime for a registry that limits the rate.
func (d *download) version(ctx context.Context, v version) (s source, err error) {
	if s, found := d.references.get(v); found {
		return s, d.charge(s.bytes)
	}
	d.turns <- struct{}{} // the requests before it end with ctx
	defer func() { <-d.turns }()
	const pauses = 5
	for pause := 0; ; pause++ {
		if s, err = d.request(ctx, v); !is[throttled](err) || pause == pauses {
			break
		}
		select {
		case <-ctx.Done():
		case <-time.After(d.requestTime / pauses):
		}
	}
	if err == nil && (v.number > 0 || v.artifact.Version != "") {
		d.references.put(v, s)
	}
	return s, err
}

func (d *download) request(ctx context.Context, v version) (source, error) {
	if v.artifact != (artifact{}) {
		return d.artifactVersion(ctx, v.artifact)
	}
	if !isSegment(v.subject) {
		return source{}, fmt.Errorf("the schema refers to the invalid subject %.30q", v.subject)
	}
	number := "latest"
	if v.number > 0 {
		number = strconv.Itoa(v.number)
	}
	s, err := d.source(ctx, request{
		path: "/subjects/" + url.PathEscape(v.subject) + "/versions/" + number + "?deleted=true",
		what: fmt.Sprintf("version %s of the subject %.100q, to which the schema refers", number, v.subject),
	})
	if subjectContext.MatchString(v.subject) {
		s.Subject = v.subject
	}
	return s, err
}

// referenceCache keeps versions for the other schemas that refer to them, and for the next attempt at a slow one.
type referenceCache struct {
	mu      sync.Mutex
	sources map[version]source
	bytes   int
}

func (c *referenceCache) get(v version) (source, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, found := c.sources[v]
	return s, found
}

// put begins anew when the cache is full.
func (c *referenceCache) put(v version, s source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	size := s.bytes + len(v.subject) + len(v.artifact.Group) + len(v.artifact.ID) + len(v.artifact.Version)
	if c.sources == nil || len(c.sources) == cachedMax || c.bytes+size > cachedBytesMax {
		c.sources, c.bytes = map[version]source{}, 0
	}
	c.sources[v] = s
	c.bytes += size
}
