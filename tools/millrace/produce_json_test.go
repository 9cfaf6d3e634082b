package main

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/internal/partitioner"
)

func TestConsumedJSONIsWrittenBack(t *testing.T) {
	s := newRealShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "2", "--config", "max.message.bytes=2MB", "--config", "retention.ms=forever")
	lines := `{"headers":[{"key":"h","value":""},{"key":"h","value":null}],"key":"","offset":0,"partition":1,"timestamp":7,"topic":"a","value":null}
{"headers":[{"key":"//6A","key_encoding":"base64","value":"/w==","value_encoding":"base64"}],"key":null,"offset":1,"partition":1,"timestamp":0,"topic":"a","value":""}
{"headers":[],"key":"//6A","key_encoding":"base64","offset":2,"partition":1,"timestamp":-1,"topic":"a","value":"\u0000\r\n` + strings.Repeat("x", 1<<20) + `"}
`
	// The file is saved with a byte order mark, CR LF and blank lines.
	if _, said, err := s.try(cli.MarkUTF8+strings.ReplaceAll(lines, "\n", "\r\n\r\n"), "produce", "a", "-f", "json"); err != nil {
		t.Fatal(err, said)
	}
	if got := s.run("consume", "a", "--until", "end", "--json"); got != lines {
		t.Errorf("the topic has\n%.600s", got)
	}
}

func TestProduceWarnsOfKeysInOtherPartitions(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "six", "-r", "1", "-p", "6")
	for _, c := range []struct {
		hash             string
		partitions, keys int // of the topic from which the lines are
		warns            bool
	}{{"murmur2", 6, 30, false}, {"crc32", 6, 30, false}, {"fnv1a", 6, 30, false}, {"murmur2", 1, 30, true}, {"crc32", 4, 30, true}, {"crc32", 6, 3, true}} {
		hash, _ := partitioner.Named(c.hash)
		var lines strings.Builder
		for i := range 60 {
			key := fmt.Sprint("customer-", i%c.keys)
			fmt.Fprintf(&lines, `{"key":%q,"value":1,"partition":%d}`+"\n"+`{"value":1,"partition":0}`+"\n", key, hash.Partition([]byte(key), c.partitions))
		}
		if _, said, err := s.try(lines.String(), "produce", "six", "--json"); err != nil || (strings.Count(said, "in two partitions") == 1) != c.warns {
			t.Errorf("%+v: %v, %q", c, err, said)
		}
	}
}

func TestProduceChoosesKeysAndPartitions(t *testing.T) {
	s := newShell(t)
	for i, c := range []struct{ args, want, note string }{
		{"--key k one -H h=1", "2 k 1 h=1", ""}, // Kafka's hash of k gives partition 2 of 3
		{"--key= one -p 1", "1  0 ", ""},
		{`--json {"key":"k","value":1,"partition":0,"headers":{"a":"b"}} -H h=1`, "0 k 1 a=b,h=1", "--partition -1 places records by key"},
		{`--json {"key":"k","value":1,"partition":0} -p 1`, "1 k 1 ", ""},
		{`--json {"key":"k","value":1,"partition":0} -p -1`, "2 k 1 ", ""},
		{`--json {"key":"k","value":1,"partition":3}`, "2 k 1 ", "names partition 3"},
		{`--json {"key":"b","value":1,"partition":0} --partitioner crc32`, "2 b 1 ", ""},
	} {
		topic := fmt.Sprint("t", i)
		s.run("topic", "create", topic, "-r", "1", "-p", "3")
		_, said, err := s.try("", strings.Fields("produce "+topic+" "+c.args)...)
		if got := s.run("consume", topic, "--until", "end", "-f", "%p %k %K %h"); err != nil || got != c.want || !strings.Contains(said, c.note) {
			t.Errorf("%s: %q, %v, %q; want %q", c.args, got, err, said, c.want)
		}
	}
	for _, args := range []string{"x --key k --key-separator :", "--json --key k", "x -f csv", "x --partitioner md5", "x --partitioner crc32 -p 1", `--json {"value":1} x`} {
		if _, _, err := s.try("", strings.Fields("produce t0 "+args)...); !isUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

var jsonLines = map[string]string{
	`{"key": 7, "value": {"a": [1, 2.50]}}`:                                `"7" "{\"a\": [1, 2.50]}" []`,
	`{"value": "v", "headers": {"b": "1", "a": null, "b": 2}}`:             `"" "v" [{"b" "1"} {"a" ""} {"b" "2"}]`,
	`{"ts": 5.0, "partition": "1", "headers": ["a", "1"], "payload": "v"}`: `"" "v" [{"a" "1"}]`,
	`{"value": "\ud83d\udd11\uFFFD", "timestamp": "2026-12-26T13:00Z"}`:    `"" "🔑` + "\ufffd" + `" []`,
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

// FuzzJSONRecord checks that any bytes survive the way through JSON, and that any line is read without a panic.
func FuzzJSONRecord(f *testing.F) {
	for line := range jsonLines {
		f.Add([]byte(line), []byte("\xff\\ufffd\u2028"))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		_, _ = parseJSONRecord(a)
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
