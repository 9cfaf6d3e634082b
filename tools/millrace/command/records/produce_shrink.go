package records

import (
	"bytes"
	"compress/gzip"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
)

// shrinker is the kgo.Compressor for a large record that is alone in its batch. A copied record may have fitted its topic only
// because of a compression that the export does not name. So if it does not fit with the user's codec, stronger ones are tried.
type shrinker struct {
	chosen   kgo.Compressor   // by --compression; nil for none
	stronger []kgo.Compressor // the fastest first
	room     atomic.Int64     // bytes that the record may have before stronger is tried; 0 if it is not a copy
	helped   atomic.Bool      // one of stronger has made the record fit
}

func newShrinker(codec kgo.CompressionCodec) (*shrinker, error) {
	chosen, err := kgo.DefaultCompressor(codec)
	bestGzip, gzipErr := kgo.DefaultCompressor(kgo.GzipCompression().WithLevel(gzip.BestCompression))
	stronger := []kgo.Compressor{&wideZstd{level: zstd.SpeedDefault}, &wideZstd{level: zstd.SpeedBestCompression}, bestGzip}
	return &shrinker{chosen: chosen, stronger: stronger}, errors.Join(err, gzipErr)
}

// expect prepares for the next record.
func (s *shrinker) expect(limit sizeLimit, copied bool) {
	s.helped.Store(false)
	if s.room.Store(0); copied {
		s.room.Store(int64(limit.recordsSize()))
	}
}

// Compress implements kgo.Compressor. It returns the smallest result if none fits.
func (s *shrinker) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	best, codec := src, kgo.CodecNone
	try := func(c kgo.Compressor, dst *bytes.Buffer) {
		if data, used := c.Compress(dst, src, flags...); data != nil && len(data) < len(best) {
			best, codec = data, used
		}
	}
	if s.chosen != nil {
		try(s.chosen, dst)
	}
	room := int(s.room.Load())
	for i := 0; i < len(s.stronger) && room > 0 && len(best) > room; i++ {
		try(s.stronger[i], new(bytes.Buffer))
		s.helped.Store(len(best) <= room)
	}
	return best, codec
}

// wideZstd finds repetitions within megabytes, as the zstd of other clients does. That of kgo looks back only 64 KiB. It is for
// one batch at a time.
type wideZstd struct {
	level   zstd.EncoderLevel
	encoder *zstd.Encoder // nil until it is needed
}

// Compress implements kgo.Compressor.
func (z *wideZstd) Compress(_ *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	if slices.Contains(flags, kgo.CompressDisableZstd) {
		return src, kgo.CodecNone
	}
	if z.encoder == nil {
		var err error
		if z.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(z.level), zstd.WithEncoderConcurrency(1)); err != nil {
			return nil, kgo.CodecError
		}
	}
	return z.encoder.EncodeAll(src, nil), kgo.CodecZstd
}
