package schemas

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"sync/atomic"
)

// source is a schema as the registry returns it.
type source struct {
	Schema     string      `json:"schema"`
	SchemaType string      `json:"schemaType"` // empty for Avro
	Subject    string      `json:"subject"`    // with its context; not all registries tell it
	References []reference `json:"references"`

	bytes int // of its responses
}

// compiled is a schema that is ready for records.
type compiled struct {
	kind   string
	schema schema
	bytes  int // of its responses
	digest digest
	// incomplete reports that the registry has not given out a reference, which it may do later.
	incomplete bool
}

// download is the fetch of one schema with its references.
type download struct {
	*api
	bytes atomic.Int64
	turns chan struct{} // has an element for each request in flight

	mu      sync.Mutex
	pending map[version]*pendingSource
}

var (
	errTooLarge = fmt.Errorf("the schema and its references have more than %d MiB", sourceMax>>20)
	errNoSchema = errors.New("the response of the schema registry is no schema; check its address")
)

func (a *api) fetch(ctx context.Context, l lookup) (_ compiled, err error) {
	defer survive(&err)
	d := &download{api: a, turns: make(chan struct{}, requestsAtOnce), pending: map[version]*pendingSource{}}
	root, err := d.root(ctx, l)
	if err != nil {
		return compiled{}, err
	}
	var imports []imported
	if root.SchemaType != "JSON" {
		if imports, err = d.imports(ctx, root); err != nil {
			return compiled{}, err
		}
	}
	c, err := compile(ctx, root, imports)
	c.bytes, c.digest = int(d.bytes.Load()), digestOf(l.schemaID, root, imports)
	return c, err
}

// digest is the same for the lookups in several topics that lead to one schema.
type digest [sha256.Size]byte

func digestOf(id schemaID, root source, imports []imported) digest {
	h := sha256.New()
	fmt.Fprintf(h, "%v%q%d %s", id, root.SchemaType, len(root.Schema), root.Schema)
	for _, i := range imports {
		fmt.Fprintf(h, "%q%d %s", i.name, len(i.text), i.text)
	}
	return digest(h.Sum(nil))
}

// root requests the schema that a record names.
func (d *download) root(ctx context.Context, l lookup) (source, error) {
	const what = "schema with this id"
	switch {
	case l.guid != "":
		return d.source(ctx, request{path: "/schemas/guids/" + l.guid, what: what})
	case l.global && d.isApicurio():
		path := fmt.Sprint("/ids/globalIds/", l.number)
		return d.artifact(ctx, request{path: path, native: true, what: what})
	}
	// Each context counts its ids by itself, and the subject selects the context. But the schema may have any other subject, for
	// which registries and their permissions refuse this request in several ways.
	path := fmt.Sprint("/schemas/ids/", l.number)
	s, err := d.source(ctx, request{path: path + "?subject=" + url.QueryEscape(l.subject()), what: what})
	if err == nil || is[unavailable](err) || is[slow](err) || errors.Is(err, errTooLarge) {
		return s, err
	}
	s, again := d.source(ctx, request{path: path, what: what})
	if is[notFound](again) && is[denied](err) { // it may be in the subject's context
		return s, err
	}
	return s, again
}

// body requests a response, which counts towards sourceMax.
func (d *download) body(ctx context.Context, r request) ([]byte, error) {
	body, err := d.get(ctx, r, max(sourceMax-d.bytes.Load(), 0))
	if err != nil {
		return nil, err
	}
	return body, d.charge(len(body))
}

func (d *download) charge(bytes int) error {
	if d.bytes.Add(int64(bytes)) > sourceMax {
		return errTooLarge
	}
	return nil
}

// source requests one schema.
func (d *download) source(ctx context.Context, r request) (s source, err error) {
	body, err := d.body(ctx, r)
	if s.bytes = len(body); err == nil && (json.Unmarshal(body, &s) != nil || s.Schema == "") {
		err = errNoSchema
	}
	return s, err
}

func compile(ctx context.Context, root source, imports []imported) (c compiled, err error) {
	switch root.SchemaType {
	case "", "AVRO":
		c.kind = "Avro"
		c.schema, err = parseAvro(root.Schema, imports)
	case "PROTOBUF":
		c.kind = "Protobuf"
		c.schema, err = parseProtobuf(ctx, root.Schema, imports)
	case "JSON":
		c.kind, c.schema = "JSON Schema", parseJSONSchema(root.Schema)
	default:
		return compiled{}, fmt.Errorf("the schema has the unknown type %.30q", root.SchemaType)
	}
	if err != nil {
		return compiled{}, fmt.Errorf("the %s schema cannot be used: %s", c.kind, oneLine(err.Error()))
	}
	for _, i := range imports {
		c.incomplete = c.incomplete || i.err != nil
	}
	return c, nil
}
