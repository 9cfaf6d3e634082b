package sample

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/batch"
)

// The frames and sizes are those of Kafka 4.4's Java client for 250 such events.
func TestGeneratedBatchesAreFramedAndSizedLikeThoseOfTheJavaClient(t *testing.T) {
	for _, java := range []struct {
		codec      batch.Codec
		begin, end string
		size       int
	}{
		{batch.None, "", "", 53062},
		{batch.Gzip, "1f8b08000000000000ff", "", 9648},
		{batch.Snappy, "82534e41505059000000000100000001", "", 15181},
		{batch.LZ4, "04224d18604082", "00000000", 15479},
		{batch.Zstd, "28b52ffd0058", "010000", 9540},
	} {
		b := Generate(Shape{Records: 250, ValueSize: 200, JSON: true, Keys: 1_000_000, Codec: java.codec})[1]
		if text := hex.EncodeToString(b.Data[batch.HeaderSize:]); !strings.HasPrefix(text, java.begin) || !strings.HasSuffix(text, java.end) {
			t.Errorf("%s: the frame is %s...%s", java.codec, text[:32], text[len(text)-8:])
		}
		if len(b.Data) < java.size*9/10 || len(b.Data) > java.size*11/10 {
			t.Errorf("%s: %d bytes, want about %d", java.codec, len(b.Data), java.size)
		}
		if got := len(valuesOf(t, b)); got != 250 {
			t.Errorf("%s: %d records", java.codec, got)
		}
	}
}

// valuesOf returns the values of batches, each of which must be one that a producer may send.
func valuesOf(t *testing.T, batches ...Batch) (values []string) {
	t.Helper()
	for _, b := range batches {
		var r batch.Reader
		if err := r.Reset(b.Data, uncompressedMax); err != nil {
			t.Fatal(err)
		}
		h := r.Header()
		if err := h.CheckProduced(); err != nil || h.BaseOffset != 0 || h.Attributes != int16(h.Codec()) {
			t.Fatalf("header %+v: %v", h, err)
		}
		payload, span := 0, int64(0)
		for range h.NumRecords {
			rec, err := r.Next()
			if err != nil {
				t.Fatal(err)
			}
			values, payload, span = append(values, string(rec.Value)), payload+len(rec.Key)+len(rec.Value), max(span, rec.TimestampDelta)
		}
		if payload != b.Payload || span != b.Span {
			t.Errorf("payload %d and span %d, want %d and %d", b.Payload, b.Span, payload, span)
		}
	}
	return values
}

// stored returns a batch with a record for each letter and a gap for each space. A producer above 0 is transactional.
func stored(offset, producer int64, letters string) []byte {
	b := batch.NewBuilder(offset, 3)
	b.SetCodec(batch.Snappy)
	if producer > 0 {
		b.SetProducer(producer, 0, 0)
		b.SetTransactional()
	}
	for i, letter := range []byte(letters) {
		if letter != ' ' {
			b.AppendAt(int32(i), int64(1000+i), []byte("key"), []byte{letter}, nil)
		}
	}
	return b.Build()
}

func TestCollectorTakesWhatAConsumerOfCommittedRecordsSees(t *testing.T) {
	appendTime := stored(15, 0, "gh")
	batch.SetLogAppendTime(appendTime, 5000)
	p := &kmsg.FetchResponseTopicPartition{
		AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 7, FirstOffset: 8}},
		RecordBatches: slices.Concat(stored(0, 0, "Xa"), stored(2, 0, " b c"), batch.BuildEmpty(6, 8, 3), stored(8, 7, "XX"), stored(10, 8, "de"),
			batch.BuildMarker(12, 3, 7, 0, 0, batch.Abort, 0), stored(13, 7, "f"), batch.BuildMarker(14, 3, 7, 0, 0, batch.Commit, 0),
			appendTime, stored(17, 0, "XX")[:65]),
	}
	c := Collector{Room: 1 << 20}
	next, err := c.Add(p, 1)
	if got := strings.Join(valuesOf(t, c.Batches...), ""); got != "abcdefgh" || next != 17 || err != nil {
		t.Fatalf("values %q, next offset %d, error %v", got, next, err)
	}
	for i, b := range c.Batches {
		if _, err := batch.Validate(b.Data); err != nil {
			t.Errorf("batch %d could not be loaded from a file: %v", i, err)
		}
	}
	if !bytes.HasSuffix(c.Batches[len(c.Batches)-1].Data, appendTime[batch.HeaderSize:]) {
		t.Error("a batch without gaps was compressed again")
	}

	c = Collector{Room: 1}
	if next, err := c.Add(p, 0); len(c.Batches) != 1 || next != 2 || err != nil {
		t.Errorf("with room for one batch: %d batches, next offset %d, error %v", len(c.Batches), next, err)
	}

	p.RecordBatches[batch.HeaderSize]++
	if _, err := (&Collector{Room: 1}).Add(p, 0); !errors.Is(err, batch.ErrCRC) {
		t.Errorf("a damaged batch: %v", err)
	}
}
