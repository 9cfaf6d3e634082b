package schemas

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"millrace/broker/printable"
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

// prefixBytes is the length of the zero byte and the id.
const prefixBytes = 5

// Result describes a key or a value in the wire format.
type Result struct {
	ID int32 `json:"id"`
	// Type is Avro, Protobuf or JSON Schema, and Name is that of the record or the message, or the title. They are empty if not known.
	Type string `json:"type,omitempty"`
	Name string `json:"name,omitempty"`
	// Reason says why JSON is nil, in one printable line. It is empty without a registry.
	Reason string `json:"error,omitempty"`
	// JSON is one line, with escapes for all characters that are not visible.
	JSON []byte `json:"-"`
	// Work measures the decoding in bytes, also if it has failed.
	Work int `json:"-"`
}

// Schema names the schema, as in "Avro shop.Order, schema 7".
func (r *Result) Schema() string {
	if r.Type == "" {
		return fmt.Sprintf("schema %d", r.ID)
	}
	return fmt.Sprintf("%s, schema %d", strings.TrimSpace(r.Type+" "+r.Name), r.ID)
}

// schema decodes what follows the prefix. It returns the name of the type even with an error, and is safe for concurrent use.
type schema interface {
	decode(payload []byte, left *budget) (name string, text []byte, err error)
}

// Decode returns nil for data that is not in the wire format. A nil Registry finds the id, and a JSON object or array behind it.
func (r *Registry) Decode(ctx context.Context, part Part, data []byte) *Result {
	if len(data) < prefixBytes || data[0] != 0 {
		return nil
	}
	result, payload := &Result{ID: int32(binary.BigEndian.Uint32(data[1:]))}, data[prefixBytes:]
	switch {
	case result.ID <= 0: // registries count from 1, and small numbers of eight bytes begin with five zeros
		return nil
	case r == nil:
		if len(payload) > 0 && len(payload) <= inputMax && (payload[0] == '{' || payload[0] == '[') {
			result.fill(jsonSchema{}, payload)
			result.Reason = ""
		}
	case len(payload) > inputMax:
		result.Reason = fmt.Sprintf("it has more than %d MiB", inputMax>>20)
	default:
		if found, err := r.lookUp(ctx, part, result.ID); err != nil {
			result.Reason = oneLine(err.Error())
		} else {
			result.Type = found.kind
			result.fill(found.schema, payload)
		}
	}
	return result
}

func (r *Result) fill(s schema, payload []byte) {
	left := budgetFor(len(payload))
	name, text, err := s.decode(payload, &left)
	r.Name, r.Work = oneLine(name), len(payload)+int(budgetFor(len(payload))-max(left, 0))
	switch {
	case err == nil:
		r.JSON = escapeInvisible(text)
	case errors.Is(err, errTooLong), errors.Is(err, errTooDeep), errors.Is(err, errTooMany):
		r.Reason = err.Error()
	default:
		r.Reason = oneLine("it does not fit the schema: " + err.Error())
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

// jsonSchema stands for a JSON Schema. Its records are JSON already, so it needs no references, and it does not validate them.
type jsonSchema struct{ title string }

func parseJSONSchema(text string) jsonSchema {
	var s struct{ Title string }
	_ = json.Unmarshal([]byte(text), &s) // a schema such as true has no title
	return jsonSchema{s.Title}
}

func (s jsonSchema) decode(payload []byte, _ *budget) (string, []byte, error) {
	var text bytes.Buffer
	if !utf8.Valid(payload) || json.Compact(&text, payload) != nil {
		return s.title, nil, errors.New("it is not JSON")
	}
	return s.title, text.Bytes(), nil
}
