package batch

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// batchWriter appends one batch to a buffer, and compresses its records as they are written. Records of up to
// keptBuffer bytes are compressed in one piece, larger ones as a stream, so it never holds more of them than that.
// Snappy always gets xerial's framing, as Kafka writes it: some readers know no other.
type batchWriter struct {
	out     appendWriter
	start   int // of the batch in out
	sizeMax int // of the batch
	codec   Codec
	pending []byte              // records that are not compressed yet
	encoder io.WriteCloser      // nil until the records exceed keptBuffer; not pooled, so that its memory comes back
	head    [recordHeadMax]byte // for stream.copyRecord
}

var batchWriters = sync.Pool{New: func() any { return new(batchWriter) }}

// newBatchWriter begins a batch of at most sizeMax bytes behind dst. The caller must call release.
func newBatchWriter(dst []byte, codec Codec, sizeMax int) *batchWriter {
	w := batchWriters.Get().(*batchWriter)
	w.start, w.sizeMax, w.codec = len(dst), min(sizeMax, math.MaxInt32), codec
	w.out.b = append(dst, make([]byte, HeaderSize)...)
	return w
}

func (w *batchWriter) release() {
	*w = batchWriter{pending: w.pending[:0]}
	batchWriters.Put(w)
}

// write adds bytes of records. It returns ErrOversized soon after the batch has exceeded its size.
func (w *batchWriter) write(p []byte) error {
	if w.codec == None {
		if err := w.fits(len(p)); err != nil {
			return err
		}
		w.out.b = append(w.out.b, p...)
		return nil
	}
	if w.encoder == nil {
		if len(w.pending)+len(p) <= keptBuffer {
			w.pending = append(w.pending, p...)
			return nil
		}
		w.encoder = newEncoder(&w.out, w.codec)
		if err := w.write(w.pending); err != nil {
			return err
		}
	}
	for len(p) > 0 {
		n, err := w.encoder.Write(p[:min(len(p), streamPiece)])
		if err == nil {
			err = w.fits(0)
		}
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// fits returns ErrOversized unless the batch has room for more bytes.
func (w *batchWriter) fits(more int) error {
	if len(w.out.b)-w.start+more > w.sizeMax {
		return fmt.Errorf("%w of %d bytes with the compression %s", ErrOversized, w.sizeMax, w.codec)
	}
	return nil
}

// finish gives the batch the header h, with its own codec, length and CRC, and returns the buffer.
func (w *batchWriter) finish(h Header) ([]byte, error) {
	if w.encoder == nil && w.codec == Snappy {
		w.out.b = appendXerialBlock(appendXerialHeader(w.out.b), s2.EncodeSnappy(nil, w.pending))
	} else if w.encoder == nil {
		w.out.b = compress(w.out.b, w.pending, w.codec)
	} else if err := w.encoder.Close(); err != nil {
		return nil, err
	}
	if err := w.fits(0); err != nil {
		return nil, err
	}
	h.Attributes = h.Attributes&^attrCodecMask | int16(w.codec)
	seal(w.out.b[w.start:], h)
	return w.out.b, nil
}

// seal writes the header h into the whole batch b, with b's length and CRC.
func seal(b []byte, h Header) {
	h.Length = int32(len(b) - lengthEnd)
	h.put(b)
	setCRC(b)
}

// newEncoder returns a compressor that appends to out.
func newEncoder(out *appendWriter, codec Codec) io.WriteCloser {
	switch codec {
	case Gzip:
		return gzip.NewWriter(out)
	case Snappy:
		out.b = appendXerialHeader(out.b)
		return &xerialWriter{out: out}
	case LZ4:
		w := lz4.NewWriter(out)
		setLZ4Options(w)
		return w
	case Zstd:
		return newZstdEncoder(out)
	default:
		panic("BUG: compress with unknown " + codec.String())
	}
}

func newZstdEncoder(out io.Writer) *zstd.Encoder {
	e, err := zstd.NewWriter(out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	if err != nil {
		panic("BUG: zstd encoder options: " + err.Error())
	}
	return e
}

// setLZ4Options chooses blocks of 64 KiB, like Kafka's own writer. The reader of every client supports them.
func setLZ4Options(w *lz4.Writer) {
	if err := w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)); err != nil {
		panic("BUG: lz4 writer options: " + err.Error())
	}
}

// xerialWriter writes the blocks that follow a xerial header. A raw snappy block cannot be written as a stream.
type xerialWriter struct {
	out           *appendWriter
	block, packed []byte
}

// Write implements io.Writer.
func (x *xerialWriter) Write(p []byte) (int, error) {
	if x.block = append(x.block, p...); len(x.block) >= streamPiece {
		x.flush()
	}
	return len(p), nil
}

// Close writes the last block.
func (x *xerialWriter) Close() error {
	if len(x.block) > 0 {
		x.flush()
	}
	return nil
}

func (x *xerialWriter) flush() {
	x.packed = s2.EncodeSnappy(x.packed[:cap(x.packed)], x.block)
	x.out.b = appendXerialBlock(x.out.b, x.packed)
	x.block = x.block[:0]
}

func appendXerialHeader(dst []byte) []byte {
	return append(append(dst, xerialMagic...), 0, 0, 0, 1, 0, 0, 0, 1) // version, and the oldest compatible one
}

func appendXerialBlock(dst, packed []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(packed))), packed...)
}
