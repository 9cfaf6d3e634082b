package load

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/testrecords"
)

// franz-go sends a batch uncompressed if the compressor fails, so no other test would notice.
func TestSmallLz4Compresses(t *testing.T) {
	want := bytes.Repeat([]byte("record"), 50_000)
	frame, codec := smallLz4{}.Compress(new(bytes.Buffer), want)
	if codec != kgo.CodecLz4 || len(frame) >= len(want) {
		t.Fatalf("codec %d, %d bytes of %d", codec, len(frame), len(want))
	}
	if got, err := kgo.DefaultDecompressor().Decompress(frame, codec); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes of %d were read back: %v", len(got), len(want), err)
	}
}

func TestTheValuesOfProducersShrink(t *testing.T) {
	value := make([]byte, 512)
	testrecords.PutCompressible(value, testrecords.New(1, 1))
	frame, _ := smallLz4{}.Compress(new(bytes.Buffer), value)
	if _, err := testrecords.Parse(value); err != nil || len(frame) >= len(value) {
		t.Errorf("%d bytes are compressed to %d; %v", len(value), len(frame), err)
	}
}
