package testcalls

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"slices"
	"testing"

	"millrace/tools/testkit/must"
)

// Gob checks the request and the response of a call in gob. The handler only supplies the types, and is not called.
func Gob[Q, R any](t testing.TB, method uint16, encode func(any) ([]byte, error), _ func(context.Context, Q) (R, error)) {
	t.Helper()
	Named(t, method, "request", encode, decodeGob[Q])
	Named(t, method, "response", encode, decodeGob[R])
}

func decodeGob[T any](body []byte) (v T, err error) {
	err = gob.NewDecoder(bytes.NewReader(body)).Decode(&v)
	return v, err
}

// JSON checks a message in JSON. The last argument only supplies the type.
func JSON[T any](t testing.TB, method uint16, name string, _ T) {
	t.Helper()
	named(t, method, name, filler{json: true}, json.Marshal, func(body []byte) (v T, err error) {
		err = json.Unmarshal(body, &v)
		return v, err
	})
}

// Named checks a message whose encoding names its fields. Every recorded field must arrive with its value, and must be sent on
// with it. T may have further fields.
func Named[T any](t testing.TB, method uint16, name string, encode func(any) ([]byte, error), decode func([]byte) (T, error)) {
	t.Helper()
	named(t, method, name, filler{}, encode, decode)
}

func named[T any](t testing.TB, method uint16, name string, f filler, encode func(any) ([]byte, error), decode func([]byte) (T, error)) {
	t.Helper()
	today := func() record {
		v := filled[T](f)
		return record{body: must.Get(encode(v)), fields: fields(v)}
	}
	for _, r := range records(t, method, name, today) {
		if v, ok := decoded(t, r, decode); ok {
			decoded(t, record{r.path + ", encoded again", must.Get(encode(v)), r.fields}, decode)
		}
	}
}

// Binary checks a message with a fixed layout. The value must be encoded as the recorded bytes, and those must be decoded as the recorded fields.
func Binary[T any](t testing.TB, method uint16, name string, value T, encode func(T) []byte, decode func([]byte) (T, error)) {
	t.Helper()
	body := encode(value)
	for _, r := range records(t, method, name, func() record { return record{body: body, fields: fields(value)} }) {
		r.wantBody(t, body)
		decoded(t, r, decode)
	}
}

// Sent checks that a message which the product has sent is the recorded one, and returns it. The caller checks what the receiver makes of it.
func Sent(t testing.TB, method uint16, name string, body []byte) []byte {
	t.Helper()
	for _, r := range records(t, method, name, func() record { return record{body: body} }) {
		r.wantBody(t, body)
	}
	return body
}

func (r record) wantBody(t testing.TB, body []byte) {
	t.Helper()
	if !bytes.Equal(body, r.body) {
		t.Errorf("%s: this version sends %x, and the release %x", r.path, body, r.body)
	}
}

// decoded returns the value of a record, and whether it has all recorded fields.
func decoded[T any](t testing.TB, r record, decode func([]byte) (T, error)) (T, bool) {
	t.Helper()
	v, err := decode(r.body)
	if err != nil {
		t.Errorf("%s: %v", r.path, err)
		return v, false
	}
	got, whole := fields(v), true
	for _, field := range r.fields {
		if !slices.Contains(got, field) {
			t.Errorf("%s: the field %s does not arrive", r.path, field)
			whole = false
		}
	}
	return v, whole
}
