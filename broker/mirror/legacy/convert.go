package legacy

import (
	"fmt"
	"math"

	"millrace/engine/batch"
)

// joinedBytesMax is how many bytes of uncompressed messages become one batch. A larger message gets a batch of its own.
const joinedBytesMax = 64 << 10

// Convert appends one batch to dst, with the messages at the start of src whose offsets are at least from. n is the
// number of bytes of src that it has used; 0 if src has only a part of a message. Nothing is appended if all used messages
// are below from. The batch has the leader epoch -1. A compressed message may expand to uncompressedMax bytes.
func Convert(dst, src []byte, from int64, uncompressedMax int) (out []byte, n int, err error) {
	first, n, err := parse(src)
	if err != nil || n == 0 {
		return dst, 0, at(&first, err)
	}
	r := rebuilder{from: from, last: -1, outer: first}
	if first.codec != batch.None {
		err = r.addInner(uncompressedMax)
	} else {
		n, err = r.addPlain(src)
	}
	if err != nil {
		return dst, 0, at(&first, err)
	}
	return r.appendTo(dst), n, nil
}

func at(m *message, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("message of an old format at offset %d: %w", m.offset, err)
}

// rebuilder collects the records of one batch.
type rebuilder struct {
	outer      message // the compressed message, or the first of the uncompressed ones
	from       int64
	base, last int64
	builder    *batch.Builder // nil before the first record
}

// addPlain adds the uncompressed messages at the start of src that can share a batch, and returns their size. It stops
// before a damaged message, so that the next call reports it.
func (r *rebuilder) addPlain(src []byte) (n int, err error) {
	for {
		m, size, err := parse(src[n:])
		if err != nil || size == 0 || n > 0 && (n+size > joinedBytesMax || !r.joins(&m)) {
			return n, nil
		}
		if err := r.add(&m); err != nil {
			return 0, err
		}
		n += size
	}
}

// joins reports whether m can follow the earlier messages in their batch, which has one timestamp if the broker set it.
func (r *rebuilder) joins(m *message) bool {
	return m.codec == batch.None && m.logAppendTime == r.outer.logAppendTime && (!m.logAppendTime || m.timestamp == r.outer.timestamp) &&
		m.offset-r.outer.offset < math.MaxInt32
}

// addInner adds the messages inside the compressed one.
func (r *rebuilder) addInner(uncompressedMax int) error {
	compressed := r.outer.value
	if r.outer.magic == 0 && r.outer.codec == batch.LZ4 {
		compressed = withDescriptorChecksum(compressed)
	}
	inner, err := batch.Decompress(nil, compressed, r.outer.codec, uncompressedMax)
	if err != nil {
		return err
	}
	last := int64(-1)
	if err := each(inner, func(m *message) error { last = m.offset; return nil }); err != nil {
		return err
	}
	shift := int64(0)
	if r.outer.magic == 1 {
		shift = r.outer.offset - last
	}
	if last < 0 || shift < 0 || last+shift != r.outer.offset {
		return fmt.Errorf("%w: the last inner message has the offset %d", batch.ErrRecord, last)
	}
	return each(inner, func(m *message) error {
		if m.offset > last {
			return fmt.Errorf("%w: the inner offsets do not ascend", batch.ErrRecord)
		}
		m.offset += shift
		return r.add(m)
	})
}

// each visits the messages that were compressed together.
func each(inner []byte, visit func(*message) error) error {
	var m message
	for len(inner) > 0 {
		var size int
		var err error
		switch m, size, err = parse(inner); {
		case err != nil:
			return err
		case size == 0:
			return batch.ErrShort
		case m.codec != batch.None:
			return fmt.Errorf("%w: an inner message is compressed", batch.ErrRecord)
		}
		if err := visit(&m); err != nil {
			return err
		}
		inner = inner[size:]
	}
	return nil
}

func (r *rebuilder) add(m *message) error {
	if m.offset <= r.last {
		return fmt.Errorf("%w: offset %d follows %d", batch.ErrRecord, m.offset, r.last)
	}
	if r.last = m.offset; m.offset < r.from {
		return nil
	}
	if r.builder == nil {
		r.base, r.builder = m.offset, batch.NewBuilder(m.offset, -1)
		r.builder.SetCodec(r.outer.codec)
	}
	if m.offset-r.base >= math.MaxInt32 {
		return fmt.Errorf("%w: offsets %d and %d are in one message", batch.ErrRecord, r.base, m.offset)
	}
	r.builder.AppendAt(int32(m.offset-r.base), m.timestamp, m.key, m.value, nil)
	return nil
}

func (r *rebuilder) appendTo(dst []byte) []byte {
	if r.builder == nil {
		return dst
	}
	out := r.builder.AppendTo(dst)
	if r.outer.logAppendTime {
		batch.SetLogAppendTime(out[len(dst):], r.outer.timestamp)
	}
	return out
}
