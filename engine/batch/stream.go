package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

const (
	// streamPiece is how much is decompressed at a time. With this size, lz4 blocks as most clients write them need no copy.
	streamPiece = 64 << 10

	// keyBytesMax bounds the memory for the key of a record that is larger than a piece.
	keyBytesMax = 256 << 20
)

// stream decompresses the records of one batch piece by piece. It holds two pieces and the codec's window, however
// large the records are. Records without compression are read in place.
type stream struct {
	buf   []byte // decompressed; bytes before pos have been read
	pos   int
	src   io.Reader // what follows buf; nil: nothing
	codec Codec
	left  int          // bytes that src may still return
	tee   *batchWriter // gets all that src returns; may be nil
	// portable makes the stream fail with ErrNotPortable at a form of compression that some consumers cannot read.
	portable bool

	window  []byte // memory of buf, once src was set
	scratch []byte // a snappy block, or a small zstd frame
	xerial  xerialReader
	blocks  lz4Blocks
	frame   lz4CheckedFrame
	gzip    *gzipSource
	lz4     *lz4Source
	zstd    *zstdSource
}

var streams = sync.Pool{New: func() any { return new(stream) }}

// openStream begins with the compressed records of a batch, which may have sizeMax bytes uncompressed. The caller must
// call close, after an error too.
func openStream(packed []byte, codec Codec, sizeMax int) (*stream, error) {
	s := streams.Get().(*stream)
	return s, s.open(packed, codec, sizeMax)
}

func (s *stream) open(packed []byte, codec Codec, sizeMax int) (err error) {
	s.codec, s.left = codec, sizeMax
	switch codec {
	case None:
		s.buf = packed
	case Gzip:
		err = s.openGzip(packed)
	case Snappy:
		err = s.openSnappy(packed)
	case LZ4:
		err = s.openLZ4(packed)
	case Zstd:
		err = s.openZstd(packed)
	default:
		err = fmt.Errorf("%w: %d", ErrCodec, codec)
	}
	if s.src != nil {
		if s.window == nil {
			s.window = make([]byte, 2*streamPiece)
		}
		s.buf = s.window[:0]
	}
	return err
}

// close drops the references to the batch and returns the stream to the pool, without large buffers.
func (s *stream) close() {
	if s.gzip != nil {
		s.gzip.in.Reset(nil)
		gzipReaders.Put(s.gzip)
	}
	if s.lz4 != nil {
		s.lz4.in.Reset(nil)
		if s.src == nil { // it reached its end: after a failure the reader keeps state that Reset does not always clear
			lz4Readers.Put(s.lz4)
		}
	}
	if s.zstd != nil {
		s.zstd.in.Reset(nil)
		if s.zstd.d.Reset(nil) == nil && !s.zstd.large {
			zstdStreams.Put(s.zstd)
		}
	}
	if s.xerial.buf != nil {
		s.scratch = s.xerial.buf
	}
	if cap(s.scratch) > zstdWholeMax+zstdBlockMax {
		s.scratch = nil
	}
	*s = stream{window: s.window, scratch: s.scratch[:0]}
	streams.Put(s)
}

// fill makes the next size bytes available in buf; size is at most streamPiece. Only at the end there are fewer.
func (s *stream) fill(size int) error {
	for s.src != nil && len(s.buf)-s.pos < size {
		if s.pos > 0 {
			s.buf = s.window[:copy(s.window, s.buf[s.pos:])]
			s.pos = 0
		}
		end := len(s.buf)
		n, err := s.src.Read(s.window[end:min(end+streamPiece, len(s.window))])
		s.buf = s.window[:end+n]
		if s.left -= n; s.left < 0 {
			return ErrTooLarge
		}
		if s.tee != nil {
			if err := s.tee.write(s.buf[end:]); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			s.src = nil
		case err != nil:
			return damaged(s.codec, err)
		}
	}
	return nil
}

// pass reads the next size bytes and gives them piece by piece to sink, unless that is nil. ok is false if the records
// end before.
func (s *stream) pass(size int, sink func([]byte) error) (ok bool, err error) {
	for {
		n := min(size, len(s.buf)-s.pos)
		if sink != nil {
			if err := sink(s.buf[s.pos : s.pos+n]); err != nil {
				return false, err
			}
		}
		s.pos += n
		if size -= n; size == 0 {
			return true, nil
		}
		if s.src == nil {
			return false, nil
		}
		if err := s.fill(1); err != nil {
			return false, err
		}
	}
}

// record reads the next record and returns its offset delta, its timestamp delta and whether it has a key. what
// describes a problem with the record, "" if there is none.
func (s *stream) record() (offsetDelta int32, timestampDelta int64, hasKey bool, what string, err error) {
	if s.src != nil {
		if length, err := s.fillRecord(); err != nil {
			return 0, 0, false, "", err
		} else if length > 0 {
			rec, what, err := s.long(length, false)
			return rec.OffsetDelta, rec.TimestampDelta, rec.Key != nil, what, err
		}
	}
	rec, n, what := parseRecord(s.buf[s.pos:])
	s.pos += n
	return rec.OffsetDelta, rec.TimestampDelta, rec.Key != nil, what, nil
}

// keyed is record for callers that need the key; see Scan.
func (s *stream) keyed(rec *Record) (what string, err error) {
	if n := skimRecord(s.buf[s.pos:], rec); n > 0 {
		s.pos += n
		return "", nil
	}
	n, err := s.fillRecord()
	switch {
	case err != nil:
	case n > 0:
		*rec, what, err = s.long(n, true)
	default:
		*rec, n, what = parseRecord(s.buf[s.pos:])
		s.pos += n
	}
	return what, err
}

// fillRecord makes the next record available in buf. If the record is larger than a piece, it reads and returns the
// record's length instead.
func (s *stream) fillRecord() (longLength int, err error) {
	if err := s.fill(binary.MaxVarintLen32); err != nil {
		return 0, err
	}
	length, n := varint32(s.buf[s.pos:])
	switch {
	case n <= 0 || length < 0:
		return 0, nil // parseRecord reports it
	case int(length) > streamPiece-n:
		s.pos += n
		return int(length), nil
	}
	return 0, s.fill(n + int(length))
}

// long reads a record that is larger than a piece. Only its length has been read before. The value is empty unless it is
// null, and so is the key without withKey.
func (s *stream) long(length int, withKey bool) (rec Record, what string, err error) {
	l := longRecord{s: s, left: length}
	l.pass(1, nil) // attributes
	rec.TimestampDelta = l.number(binary.MaxVarintLen64, "timestamp delta is no varlong")
	rec.OffsetDelta = int32(l.number(binary.MaxVarintLen32, "offset delta is no varint"))
	if withKey {
		rec.Key = l.key()
	} else if l.bytes("key exceeds the record", nil) {
		rec.Key = []byte{}
	}
	if l.bytes("value exceeds the record", nil) {
		rec.Value = []byte{}
	}
	count := l.number(binary.MaxVarintLen32, "impossible number of headers")
	if count < 0 || count > int64(l.left/2) {
		l.fail("impossible number of headers")
	}
	for ; count > 0 && l.ok(); count-- {
		if !l.bytes("header key exceeds the record or is null", nil) {
			l.fail("header key exceeds the record or is null")
		}
		l.bytes("header value exceeds the record", nil)
	}
	if l.left != 0 {
		l.fail("bytes left over in the record")
	}
	return rec, l.what, l.err
}

// longRecord reads the fields of one record. After a problem it reads nothing more.
type longRecord struct {
	s    *stream
	left int // bytes of the record that have not been read
	what string
	err  error
}

func (l *longRecord) ok() bool { return l.what == "" && l.err == nil }

func (l *longRecord) fail(what string) {
	if l.ok() {
		l.what = what
	}
}

// number reads a varint of at most size bytes.
func (l *longRecord) number(size int, what string) int64 {
	if !l.ok() {
		return 0
	}
	if l.err = l.s.fill(size); l.err != nil {
		return 0
	}
	b := l.s.buf[l.s.pos:]
	b = b[:min(len(b), l.left)]
	var v int64
	var n int
	if size == binary.MaxVarintLen32 {
		var v32 int32
		v32, n = varint32(b)
		v = int64(v32)
	} else {
		v, n = binary.Varint(b)
	}
	if n <= 0 {
		l.fail(what)
		return 0
	}
	l.s.pos += n
	l.left -= n
	return v
}

// key reads the key into memory of its own. It returns nil for null and after a problem.
func (l *longRecord) key() []byte {
	key := []byte{}
	collect := func(p []byte) error {
		if len(key)+len(p) > keyBytesMax {
			return fmt.Errorf("%w: a key has more than %d bytes", ErrTooLarge, keyBytesMax)
		}
		key = append(key, p...)
		return nil
	}
	if !l.bytes("key exceeds the record", collect) {
		return nil
	}
	return key
}

// bytes reads a length and passes that many bytes to sink. It returns false for null (length -1) and after a problem.
func (l *longRecord) bytes(what string, sink func([]byte) error) bool {
	length := l.number(binary.MaxVarintLen32, what)
	if length < -1 || length > int64(l.left) {
		l.fail(what)
	}
	if length < 0 || !l.ok() {
		return false
	}
	l.pass(int(length), sink)
	return true
}

func (l *longRecord) pass(size int, sink func([]byte) error) {
	if !l.ok() {
		return
	}
	ok, err := l.s.pass(size, sink)
	l.left -= size
	if l.err = err; err == nil && !ok {
		l.fail("length exceeds the batch")
	}
}
