package batch

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	zstdBlockMax = 128 << 10 // largest uncompressed size of a block in a zstd frame

	// zstdWholeMax is the uncompressed size up to which decoding zstd in one piece costs less than a stream, and no
	// more memory than the window of one.
	zstdWholeMax = 1 << 20

	// zstdWindowMax is the largest window of Kafka's own decoder (its windowLog 27).
	zstdWindowMax = 128 << 20

	// zstdWindowKept is the largest window with which a decoder returns to the pool. It is that of zstd's level 19.
	zstdWindowKept = 8 << 20
)

type zstdSource struct {
	in    bytes.Reader
	d     *zstd.Decoder
	large bool // the decoder may hold a window above zstdWindowKept
}

var (
	// DecodeAll works inside the buffer that it is given, so the window that a frame claims costs no memory, and stops
	// at its capacity. A decoder keeps a reference to its last input and output.
	zstdReaders = sync.Pool{New: func() any {
		d, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderLowmem(true), zstd.WithDecoderConcurrency(1))
		if err != nil {
			panic("BUG: zstd decoder options: " + err.Error())
		}
		return d
	}}

	zstdStreams = sync.Pool{New: func() any {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindowMax))
		if err != nil {
			panic("BUG: zstd decoder options: " + err.Error())
		}
		return &zstdSource{d: d}
	}}
)

// zstdShape is what the headers of frames and blocks tell about compressed bytes.
type zstdShape struct {
	window  int  // the largest one of the frames
	content int  // the frames decompress to at most this size
	single  bool // the bytes are exactly one frame
}

// shapeOfZstd reads the headers up to the first damaged one, where a decoder stops too.
func shapeOfZstd(src []byte) (z zstdShape) {
	var frame zstd.Header
	for at := 0; at < len(src) && frame.Decode(src[at:]) == nil; {
		first := at == 0
		if at += frame.HeaderSize; frame.Skippable {
			at += int(frame.SkippableSize)
			continue
		}
		size, content := measureZstdBlocks(src[at:])
		if at += size; frame.HasCheckSum {
			at += 4
		}
		if frame.HasFCS {
			content = int(min(frame.FrameContentSize, math.MaxInt32))
		}
		if frame.SingleSegment {
			frame.WindowSize = uint64(content)
		}
		z = zstdShape{window: max(z.window, int(frame.WindowSize)), content: z.content + content, single: first && at == len(src)}
	}
	return z
}

// measureZstdBlocks returns the size of the blocks of one frame, and a bound for their content. If they are cut short,
// size is above len(src).
func measureZstdBlocks(src []byte) (size, content int) {
	const headerSize, raw, repeated = 3, 0, 1
	for size+headerSize <= len(src) {
		header := int(src[size]) | int(src[size+1])<<8 | int(src[size+2])<<16
		size += headerSize
		switch n := header >> 3; header >> 1 & 3 {
		case raw:
			size, content = size+n, content+n
		case repeated:
			size, content = size+1, content+n
		default:
			size, content = size+n, content+zstdBlockMax
		}
		if header&1 != 0 { // the last block
			return size, content
		}
	}
	return len(src) + 1, content
}

// decoding returns whether the frames are decoded in one piece, and the memory for that or for the window of a stream. A
// streaming compressor names its level's window, of up to 128 MiB, however small the batch is.
func (z zstdShape) decoding(sizeMax int) (whole bool, memory int) {
	content, window := min(z.content, sizeMax), min(z.window, zstdWindowMax)
	if content <= zstdWholeMax || window > zstdWindowKept && content <= window {
		return true, content
	}
	return false, window
}

func (s *stream) openZstd(packed []byte) (err error) {
	shape := shapeOfZstd(packed)
	if s.portable && (!shape.single || shape.window > zstdWindowMax) {
		return ErrNotPortable
	}
	if whole, size := shape.decoding(s.left); whole {
		s.scratch, err = unzstd(s.scratch, packed, size+zstdBlockMax, s.left)
		s.buf = s.scratch
		return err
	}
	s.zstd = zstdStreams.Get().(*zstdSource)
	s.zstd.in.Reset(packed)
	s.zstd.large = shape.window > zstdWindowKept
	if err = s.zstd.d.Reset(&s.zstd.in); err != nil {
		return damaged(Zstd, err)
	}
	s.src = s.zstd.d
	return nil
}

// unzstd decodes src in one piece. If bound is not 0, no valid content needs a buffer of more than bound bytes.
func unzstd(buf, src []byte, bound, sizeMax int) ([]byte, error) {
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
	size = cmp.Or(bound, size)
	// A frame may give no size, or a false one. So try a buffer in proportion to the input first. Try a larger one only if the
	// output came so near the end that the next block may not have fitted: the decoder calls such a block damaged.
	for room := min(max(sizeMax, 0), NoLimit-zstdBlockMax) + zstdBlockMax; ; {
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
		case fitted || bound > 0:
			return buf[:0], fmt.Errorf("%w: zstd: %w", ErrCompress, err)
		}
		size = max(4*size, 2*zstdBlockMax)
	}
}
