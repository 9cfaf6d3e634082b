//go:build cgo

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"millrace/tools/test/compat"
)

func TestRecordsGoInAndComeOut(t *testing.T) {
	broker, topic := compat.Broker(t), compat.Topic("rdkafkaload")
	config := func() *kafka.ConfigMap { return &kafka.ConfigMap{"bootstrap.servers": broker} }
	offset := int64(0)
	for _, idempotent := range []bool{false, true} {
		in := strings.NewReader(fmt.Sprintf(`{"id":7,"topic":%q,"partition":0,"value":"AA=="}{"id":8,"topic":%q,"partition":0,"value":"AQ=="}`, topic, topic))
		var out bytes.Buffer
		if err := produce(config(), idempotent, in, &out); err != nil {
			t.Fatal(err)
		}
		answers := json.NewDecoder(&out)
		for id := range uint64(2) {
			var m message
			if err := answers.Decode(&m); err != nil || m.ID != 7+id || m.Offset != offset || m.Error != "" {
				t.Fatalf("%+v, %v: want an answer to %d with offset %d", m, err, 7+id, offset)
			}
			offset++
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, w := io.Pipe()
	go func() { w.CloseWithError(consume(ctx, config(), []string{topic + "/0"}, w)) }()
	shown := json.NewDecoder(r)
	for i := range offset {
		var m message
		if err := shown.Decode(&m); err != nil || m.Topic != topic || m.Offset != i || m.Epoch < 0 || !bytes.Equal(m.Value, []byte{byte(i % 2)}) {
			t.Fatalf("%+v, %v: want offset %d", m, err, i)
		}
	}
	cancel()
	if _, err := io.Copy(io.Discard, r); err != nil {
		t.Error(err)
	}
}
