package records

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var jsonLines = map[string]string{
	"\ufeff" + `{"v\u0061lue":"a\"\\\/\n","key":["]\"",{}],"headers":null}`: `"[\"]\\\"\",{}]" "a\"\\/\n" []`,
	`{"key": 7, "value": {"a": [1, 2.50]}}`:                                 `"7" "{\"a\": [1, 2.50]}" []`,
	`{"value": "v", "headers": {"b": "1", "a": null, "b": 2}}`:              `"" "v" [{"b" "1"} {"a" ""} {"b" "2"}]`,
	`{"ts": 5.0, "partition": "1", "headers": ["a", "1"], "payload": "v"}`:  `"" "v" [{"a" "1"}]`,
	`{"value": "\ud83d\udd11\uFFFD", "timestamp": "2026-12-26T13:00Z"}`:     `"" "🔑` + "\ufffd" + `" []`,
}

// parseJSONRecord returns the record that the client would get for a line.
func parseJSONRecord(line []byte) (*kgo.Record, error) {
	var r lineRecord
	err := new(jsonParser).parse(line, &r)
	return &kgo.Record{Key: r.key, Value: r.value, Headers: r.headers, Timestamp: r.timestamp, Partition: r.partition}, err
}

func TestJSONLinesAsPeopleWriteThem(t *testing.T) {
	for line, want := range jsonLines {
		r, err := parseJSONRecord([]byte(line))
		if err != nil {
			t.Errorf("%s: %v", line, err)
		} else if got := fmt.Sprintf("%q %q %q", r.Key, r.Value, r.Headers); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	for _, c := range [][2]string{
		{`{`, "jq -c"},
		{`[{"value": 1}]`, "turns a list into lines"},
		{`{"value": 1} {"value": 2}`, "jq -c"},
		{`{"value": "cut`, "(unexpected end of JSON input)"},
		{`{"value": 01}`, "no complete JSON object"},
		{`{"value": [1,]}`, "no complete JSON object"},
		{`{"value": 1,}`, "no complete JSON object"},
		{`{"value": "\x"}`, "no complete JSON object"},
		{"{\"value\": \"\t\"}", "no complete JSON object"},
		{"{\x00}\x00", "UTF-16"},
		{`plain`, "a whole line is the value"},
		{`{"id": 1}`, `unknown field "id"`},
		{`{"key": "k"}`, "tombstone"},
		{`{"value": 1, "payload": 2}`, "twice"},
		{"{\"value\": \"\xe4\"}", "not UTF-8"},
		{`{"value": "\udc80"}`, "surrogate"},
		{`{"value": "?", "value_encoding": "base64"}`, "not base64"},
		{`{"value": "ff", "value_encoding": "hex"}`, `"hex"`},
		{`{"value": 1, "headers": ["a"]}`, "headers that are neither"},
		{`{"value": 1, "headers": [{"value": 1}]}`, "without a key"},
		{`{"value": 1, "timestamp": 1798290000000000}`, "milliseconds"},
		{`{"value": 1, "timestamp": "01/02/2026"}`, "ambiguous"},
		{`{"value": 1, "partition": -2}`, "partition"},
	} {
		if _, err := parseJSONRecord([]byte(c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: %v, want %q", c[0], err, c[1])
		}
	}
}

// FuzzJSONRecord checks that any bytes survive the way through JSON, and that the parser takes for JSON what encoding/json does.
func FuzzJSONRecord(f *testing.F) {
	for line := range jsonLines {
		f.Add([]byte(line), []byte("\xff\\ufffd\u2028"))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if _, err := parseJSONRecord(a); err == errJSONSyntax || err == nil && !json.Valid(bytes.TrimPrefix(a, []byte(byteOrderMark))) {
			t.Errorf("encoding/json judges %q otherwise: %v", a, err)
		}
		a, b = append([]byte{}, a...), append([]byte{}, b...)
		want := &kgo.Record{Key: a, Value: b, Timestamp: time.UnixMilli(int64(len(a))), Headers: []kgo.RecordHeader{{Key: string(b), Value: a}, {Key: string(a)}}}
		line, err := json.Marshal(newJSONRecord(want))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseJSONRecord(line); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s was read as %+v, %v", line, got, err)
		}
	})
}
