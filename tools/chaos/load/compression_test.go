package load

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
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
