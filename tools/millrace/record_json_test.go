package main

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestJSONKeepsEveryByte(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	client, err := kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.DefaultProduceTopic("a"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	binary, at := []byte{0xff, 0xfe, 0x80}, time.UnixMilli(7)
	if err := client.ProduceSync(t.Context(),
		&kgo.Record{Timestamp: at, Key: []byte("k\x00<ä\ufffd"), Value: []byte("//6A")},
		&kgo.Record{Timestamp: at, Key: []byte{}, Headers: []kgo.RecordHeader{{Key: "", Value: []byte{}}, {Key: "h"}}},
		&kgo.Record{Timestamp: at, Key: binary, Value: binary[:1], Headers: []kgo.RecordHeader{{Key: string(binary), Value: []byte("v")}, {Key: "h", Value: binary}}},
	).FirstErr(); err != nil {
		t.Fatal(err)
	}
	want := `{"headers":[],"key":"k\u0000\u003cä` + "\ufffd" + `","offset":0,"partition":0,"timestamp":7,"topic":"a","value":"//6A"}
{"headers":[{"key":"","value":""},{"key":"h","value":null}],"key":"","offset":1,"partition":0,"timestamp":7,"topic":"a","value":null}
{"headers":[{"key":"//6A","key_encoding":"base64","value":"v"},{"key":"h","value":"//6A","value_encoding":"base64"}],"key":"//6A","key_encoding":"base64","offset":2,"partition":0,"timestamp":7,"topic":"a","value":"/w==","value_encoding":"base64"}
`
	if got := s.run("consume", "a", "--from", "start", "-e", "-f", "json"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
