package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// The Java client and kafka-python wrap snappy blocks into xerial's frames: this
// magic, two int32 version numbers, then blocks with an int32 size before each.
// All other clients send one raw block.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const (
	xerialHeaderSize = 16

	// Snappy's densest element is a 3-byte copy of 64 bytes. A block that claims much more than this per input byte is
	// damaged, and is refused before a buffer is made for it.
	snappyRatioMax = 32

	// The first output buffer for formats that do not give the uncompressed size. It grows with the real output, so
	// that a false size costs no memory.
	firstOutput = 16 << 10

	zstdBlockMax = 128 << 10 // largest uncompressed size of a block in a zstd frame
)

// gzipSource is a gzip reader with its input, pooled together.
type gzipSource struct {
	in bytes.Reader
	gz gzip.Reader
}

type lz4Source struct {
	in bytes.Reader
	lz *lz4.Reader
}

var (
	gzipReaders = sync.Pool{New: func() any { return new(gzipSource) }}
	lz4Readers  = sync.Pool{New: func() any { return &lz4Source{lz: lz4.NewReader(nil)} }}
	gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(io.Discard) }}
	lz4Writers  = sync.Pool{New: func() any { return lz4.NewWriter(io.Discard) }}

	// DecodeAll works inside the buffer that it is given, so the window that a frame claims costs no memory, and stops
	// at its capacity. A decoder keeps a reference to its last input and output.
	zstdReaders = sync.Pool{New: func() any {
		d, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderLowmem(true), zstd.WithDecoderConcurrency(1))
		if err != nil {
			panic("BUG: zstd decoder options: " + err.Error())
		}
		return d
	}}
	zstdWriter = sync.OnceValue(func() *zstd.Encoder { return newZstdEncoder(nil) })
)

// Decompress returns the uncompressed form of src, in buf if it fits. It never returns more than sizeMax bytes, and the
// buffer stays in proportion to the real content of src.
func Decompress(buf, src []byte, codec Codec, sizeMax int) ([]byte, error) {
	switch codec {
	case Gzip:
		s := gzipReaders.Get().(*gzipSource)
		s.in.Reset(src)
		out := buf[:0]
		err := s.gz.Reset(&s.in)
		if err == nil {
			out, err = readBounded(buf, &s.gz, sizeMax)
		}
		s.in.Reset(nil)
		gzipReaders.Put(s)
		if err != nil {
			return out[:0], damaged(Gzip, err)
		}
		return out, nil
	case Snappy:
		return unsnappy(buf, src, sizeMax)
	case LZ4:
		s := lz4Readers.Get().(*lz4Source)
		s.in.Reset(src)
		s.lz.Reset(&s.in)
		out, err := readBounded(buf, s.lz, sizeMax)
		s.in.Reset(nil)
		if err != nil {
			// Do not pool the reader: after a failure it keeps state that Reset does not always clear.
			return out[:0], damaged(LZ4, err)
		}
		lz4Readers.Put(s)
		return out, nil
	case Zstd:
		return unzstd(buf, src, sizeMax)
	default:
		return buf[:0], fmt.Errorf("%w: %d", ErrCodec, codec)
	}
}

func damaged(codec Codec, err error) error {
	if errors.Is(err, ErrTooLarge) || errors.Is(err, ErrCompress) {
		return err
	}
	return fmt.Errorf("%w: %s: %w", ErrCompress, codec, err)
}

func readBounded(buf []byte, r io.Reader, sizeMax int) ([]byte, error) {
	out := buf[:0]
	for {
		if len(out) == cap(out) {
			if len(out) > sizeMax {
				return out, ErrTooLarge
			}
			out = grow(out, min(max(2*cap(out), firstOutput), sizeMax+1))
		}
		n, err := r.Read(out[len(out):cap(out)])
		out = out[:len(out)+n]
		switch {
		case len(out) > sizeMax:
			return out, ErrTooLarge
		case err == io.EOF:
			return out, nil
		case err != nil:
			return out, err
		}
	}
}

// grow returns b with capacity size, at least.
func grow(b []byte, size int) []byte {
	if cap(b) >= size {
		return b
	}
	bigger := make([]byte, len(b), size)
	copy(bigger, b)
	return bigger
}

func unsnappy(buf, src []byte, sizeMax int) ([]byte, error) {
	if !bytes.HasPrefix(src, xerialMagic) {
		return unsnappyBlock(buf[:0], src, sizeMax)
	}
	if len(src) < xerialHeaderSize {
		return buf[:0], errXerialHeader
	}
	out := buf[:0]
	for src = src[xerialHeaderSize:]; len(src) > 0; {
		block, rest, err := cutXerialBlock(src)
		if err != nil {
			return out, err
		}
		if out, err = unsnappyBlock(out, block, sizeMax); err != nil {
			return out, err
		}
		src = rest
	}
	return out, nil
}

var errXerialHeader = fmt.Errorf("%w: snappy: xerial header cut short", ErrCompress)

// cutXerialBlock returns the first block after a xerial header, and the rest.
func cutXerialBlock(src []byte) (block, rest []byte, err error) {
	if len(src) < 4 {
		return nil, nil, fmt.Errorf("%w: snappy: xerial block size cut short", ErrCompress)
	}
	size := int64(binary.BigEndian.Uint32(src))
	if size > int64(len(src)-4) {
		return nil, nil, fmt.Errorf("%w: snappy: xerial block of %d bytes, %d left", ErrCompress, size, len(src)-4)
	}
	return src[4 : 4+size], src[4+size:], nil
}

// unsnappyBlock appends one uncompressed block to out.
func unsnappyBlock(out, block []byte, sizeMax int) ([]byte, error) {
	size, err := s2.DecodedLen(block)
	switch {
	case err != nil:
		return out, fmt.Errorf("%w: snappy: %w", ErrCompress, err)
	case size > snappyRatioMax*len(block):
		return out, fmt.Errorf("%w: snappy: %d bytes claim to hold %d", ErrCompress, len(block), size)
	case size > sizeMax-len(out):
		return out, ErrTooLarge
	}
	if cap(out)-len(out) < size {
		out = grow(out, min(max(2*cap(out), len(out)+size), max(sizeMax, len(out)+size)))
	}
	end := len(out) + size
	if _, err = s2.Decode(out[len(out):end:end], block); err != nil {
		return out, fmt.Errorf("%w: snappy: %w", ErrCompress, err)
	}
	return out[:end], nil
}

func unzstd(buf, src []byte, sizeMax int) ([]byte, error) {
	size := max(4*len(src), firstOutput)
	var frame zstd.Header
	if frame.Decode(src) == nil && frame.HasFCS {
		if frame.FrameContentSize > uint64(sizeMax) {
			return buf[:0], ErrTooLarge
		}
		if frame.FrameContentSize <= 64*uint64(len(src)) {
			size = max(size, int(frame.FrameContentSize))
		}
	}
	// A frame may give no size, or a false one. So try a buffer in proportion to the input first. Try a larger one only if the
	// output came so near the end that the next block may not have fitted: the decoder calls such a block damaged.
	for room := max(sizeMax, 0) + zstdBlockMax; ; {
		out := grow(buf[:0], min(size, room))
		out = out[:0:min(cap(out), room)]
		size = cap(out)
		d := zstdReaders.Get().(*zstd.Decoder)
		out, err := d.DecodeAll(src, out)
		if size <= keptBuffer+zstdBlockMax {
			zstdReaders.Put(d)
		}
		fitted := size-len(out) >= zstdBlockMax && !errors.Is(err, zstd.ErrDecoderSizeExceeded)
		switch {
		case len(out) > sizeMax || err != nil && !fitted && size == room:
			return buf[:0], ErrTooLarge
		case err == nil:
			return out, nil
		case fitted:
			return buf[:0], fmt.Errorf("%w: zstd: %w", ErrCompress, err)
		}
		size = max(4*size, 2*zstdBlockMax)
	}
}

// compress appends the compressed form of src to dst.
func compress(dst, src []byte, codec Codec) []byte {
	switch codec {
	case None:
		return append(dst, src...)
	case Gzip:
		w := gzipWriters.Get().(*gzip.Writer)
		out := appendWriter{dst}
		w.Reset(&out)
		mustWrite(w, src)
		w.Reset(io.Discard)
		gzipWriters.Put(w)
		return out.b
	case Snappy:
		return append(dst, s2.EncodeSnappy(nil, src)...)
	case LZ4:
		w := lz4Writers.Get().(*lz4.Writer)
		out := appendWriter{dst}
		w.Reset(&out)
		setLZ4Options(w)
		mustWrite(w, src)
		w.Reset(io.Discard)
		lz4Writers.Put(w)
		return out.b
	case Zstd:
		return zstdWriter().EncodeAll(src, dst)
	default:
		panic("BUG: compress with unknown " + codec.String())
	}
}

type appendWriter struct{ b []byte }

func (w *appendWriter) Write(p []byte) (int, error) {
	w.b = append(w.b, p...)
	return len(p), nil
}

// mustWrite writes and closes; writers into memory do not fail.
func mustWrite(w io.WriteCloser, p []byte) {
	if _, err := w.Write(p); err != nil {
		panic("BUG: compressing into memory failed: " + err.Error())
	}
	if err := w.Close(); err != nil {
		panic("BUG: compressing into memory failed: " + err.Error())
	}
}
