package main

import (
	"fmt"
	"strings"
	"testing"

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
	if _, said, err := s.try("\ufeff"+strings.ReplaceAll(lines, "\n", "\r\n\r\n"), "produce", "a", "-f", "json"); err != nil {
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
		if _, _, err := s.try("", strings.Fields("produce t0 "+args)...); !cli.IsUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
}
