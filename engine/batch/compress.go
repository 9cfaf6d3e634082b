package batch

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// firstOutput is the first output buffer for formats that do not give the uncompressed size. It grows with the real output,
// so that a false size costs no memory.
const firstOutput = 16 << 10

var (
	gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(io.Discard) }}
	lz4Writers  = sync.Pool{New: func() any { return lz4.NewWriter(io.Discard) }}
	zstdWriter  = sync.OnceValue(func() *zstd.Encoder { return newZstdEncoder(nil) })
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
		return unzstd(buf, src, 0, sizeMax)
	default:
		return buf[:0], fmt.Errorf("%w: %d", ErrCodec, codec)
	}
}

func damaged(codec Codec, err error) error {
	if errors.Is(err, ErrTooLarge) || errors.Is(err, ErrCompress) || errors.Is(err, ErrNotPortable) {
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
			out = grow(out, min(max(2*cap(out), firstOutput)-1, sizeMax)+1) // sizeMax may be NoLimit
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
