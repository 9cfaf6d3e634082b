package load

import (
	"bytes"

	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kgo"
)

// compressionOf returns the compression of a producer. The producers take the codecs by turns.
func compressionOf(number int) kgo.Opt {
	all := []kgo.Opt{
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchCompression(kgo.SnappyCompression()),
		kgo.WithCompressor(smallLz4{}),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()),
		kgo.ProducerBatchCompression(kgo.GzipCompression()),
	}
	return all[number%len(all)]
}

// smallLz4 writes lz4 frames with blocks of 64 KiB instead of franz-go's 4 MiB. Producers and consumers take buffers of that
// size from a sync.Pool for each batch. Under the race detector a pool drops a quarter of its buffers, and allocating large
// ones again leaves the consumers no CPU time to keep up.
type smallLz4 struct{}

// Compress implements kgo.Compressor.
func (smallLz4) Compress(dst *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	w := lz4.NewWriter(dst)
	if w.Apply(lz4.BlockSizeOption(lz4.Block64Kb)) != nil {
		return nil, kgo.CodecError
	}
	if _, err := w.Write(src); err != nil || w.Close() != nil {
		return nil, kgo.CodecError
	}
	return dst.Bytes(), kgo.CodecLz4
}
