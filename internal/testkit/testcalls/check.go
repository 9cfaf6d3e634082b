package testcalls

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/raft/calls"
)

// Method checks those messages of a call that are in gob or JSON. Every recorded field must arrive with its value, and must be sent on
// with it. Q and A may have further fields.
// ignored names the fields that this version neither reads nor sets, because the previous release takes their zero value safely.
func Method[Q, A any](t testing.TB, m calls.Method[Q, A], ignored ...string) {
	t.Helper()
	named[Q](t, m.Number, "request", m.Request, ignored)
	named[A](t, m.Number, "response", m.Response, ignored)
}

func decoder[T any](e calls.Encoding) func([]byte) (T, error) {
	return func(body []byte) (T, error) { return calls.Decode[T](e, body) }
}

func named[T any](t testing.TB, method uint16, name string, e calls.Encoding, ignored []string) {
	t.Helper()
	if e != calls.Gob && e != calls.JSON {
		return
	}
	encode, decode := e.Encode, decoder[T](e)
	today := func() record {
		v := filled[T](filler{json: e == calls.JSON})
		return record{body: must.Get(encode(v)), fields: fields(v)}
	}
	for _, r := range records(t, method, name, today) {
		r.fields = slices.DeleteFunc(r.fields, func(field string) bool {
			return slices.ContainsFunc(ignored, func(name string) bool { return strings.Contains(field, "."+name+" = ") })
		})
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
