package schemas

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"millrace/internal/printable"
)

// Part tells keys from values.
type Part int

// The parts of a record.
const (
	Key Part = iota
	Value
)

// String returns "key" or "value".
func (p Part) String() string { return [...]string{"key", "value"}[p] }

// Record is what Decode needs of a record.
type Record struct {
	Topic      string
	Key, Value []byte
	// Header returns the value of the last header with a name, or nil. It may be nil itself.
	Header func(name string) []byte
}

// Bytes returns the key or the value.
func (r *Record) Bytes(part Part) []byte {
	if part == Key {
		return r.Key
	}
	return r.Value
}

// Result describes a key or a value that names a schema.
type Result struct {
	// ID or GUID is how the record names it.
	ID   int64  `json:"id,omitempty"`
	GUID string `json:"guid,omitempty"`
	// Type is Avro, Protobuf or JSON Schema, and Name is that of the record or the message, or the title. They are empty if not known.
	Type string `json:"type,omitempty"`
	Name string `json:"name,omitempty"`
	// Reason says why JSON is nil, in one printable line. It is empty without a registry.
	Reason string `json:"error,omitempty"`
	// Warning says in the same way what is first marked in JSON.
	Warning string `json:"warning,omitempty"`
	// JSON is one line, with escapes for all characters that are not visible.
	JSON []byte `json:"-"`
	// Refused reports that the registry has denied access, and Unknown that it has no such schema, or was spared the question.
	Refused, Unknown bool `json:"-"`
	// Work measures the decoding in bytes, also if it has failed.
	Work int `json:"-"`

	branch string // see decoded
}

// Schema names the schema, as in "Avro shop.Order, schema 7".
func (r *Result) Schema() string {
	id := "schema " + cmp.Or(r.GUID, strconv.FormatInt(r.ID, 10))
	if r.Type == "" {
		return id
	}
	return strings.TrimSpace(r.Type+" "+r.Name) + ", " + id
}

// Standalone returns the JSON for a place that does not show Name. It differs if only Name tells the branch of a union at the top.
func (r *Result) Standalone() []byte {
	if r.branch == "" || r.JSON == nil {
		return r.JSON
	}
	return slices.Concat(escapeInvisible(branchPrefix(r.branch)), r.JSON, []byte("}"))
}

// schema decodes what follows the id. It is safe for concurrent use.
type schema interface {
	decode(p payload, left *budget) decoded
}

// decoded is the outcome for a payload. It has the name of the type even with an error.
type decoded struct {
	name    string
	json    []byte
	warning string
	branch  string // of an Avro union at the top, if json alone is ambiguous
	err     error
}

// Decode returns nil for a key or a value that names no schema. A nil Registry finds the id, and a JSON object or array with it.
// If ctx has a deadline, a schema that takes longer than one request may is left to a later call.
func (r *Registry) Decode(ctx context.Context, part Part, record Record) (best *Result) {
	if r != nil && r.valuesOnly && part == Key {
		return nil
	}
	// Programs that rewrite a record often keep its headers, so an id in its bytes counts if the header's schema does not fit.
	for _, find := range []func(Part, *Record) (schemaID, payload){inHeader, r.inPrefix} {
		id, p := find(part, &record)
		if id == (schemaID{}) {
			continue
		}
		result := r.decode(ctx, lookup{id, record.Topic, part}, p)
		if best != nil {
			best.Work += result.Work
			result.Work = best.Work
		}
		if result.JSON != nil && result.Warning == "" {
			return result
		} else if best == nil || best.JSON == nil && result.JSON != nil {
			best = result
		}
	}
	return best
}

func (r *Registry) decode(ctx context.Context, l lookup, p payload) *Result {
	result := &Result{ID: l.number, GUID: l.guid}
	switch {
	case r == nil:
		if len(p.bytes) > 0 && len(p.bytes) <= inputMax && (p.bytes[0] == '{' || p.bytes[0] == '[') {
			result.JSON, result.Work = escapeInvisible(compactJSON(p.bytes)), len(p.bytes)
		}
	case len(p.bytes) > inputMax:
		result.Reason = fmt.Sprintf("it has more than %d MiB", inputMax>>20)
	default:
		if found, err := r.lookUp(ctx, l); err != nil {
			result.Reason, result.Refused, result.Unknown = oneLine(err.Error()), is[denied](err), is[notFound](err)
		} else {
			result.Type = found.kind
			result.fill(found.schema, p)
		}
	}
	return result
}

func (r *Result) fill(s schema, p payload) {
	left := budgetFor(len(p.bytes))
	d := s.decode(p, &left)
	r.Name, r.Work = oneLine(d.name), len(p.bytes)+int(budgetFor(len(p.bytes))-max(left, 0))
	if d.err == nil && d.warning != "" && p.doubtful {
		d.err = errors.New(d.warning)
	}
	switch {
	case d.err == nil:
		r.JSON, r.Warning, r.branch = escapeInvisible(d.json), oneLine(d.warning), d.branch
	case errors.Is(d.err, errTooLong), errors.Is(d.err, errTooDeep), errors.Is(d.err, errTooMany):
		r.Reason = d.err.Error()
	default:
		r.Reason = oneLine("it does not fit the schema: " + d.err.Error())
	}
}

// survive turns the panic of a library into an error, so that no schema ends the broker that serves the page. It must be deferred.
func survive(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the library has failed: %v", p)
	}
}

// oneLine bounds and escapes a text in which a schema or a record has a say.
func oneLine(text string) string { return printable.Escape(fmt.Sprintf("%.300s", text)) }

// escapeInvisible rewrites compact JSON so that it cannot control a terminal. JSON itself only requires that below U+0020.
func escapeInvisible(text []byte) []byte {
	var out []byte
	for {
		i := bytes.IndexFunc(text, func(r rune) bool { return r >= 0x7f && !unicode.IsGraphic(r) })
		switch {
		case i < 0 && out == nil:
			return text
		case i < 0:
			return append(out, text...)
		}
		r, size := utf8.DecodeRune(text[i:])
		out, text = append(out, text[:i]...), text[i+size:]
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
}
