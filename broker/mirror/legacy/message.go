package legacy

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"millrace/engine/batch"
)

// Positions in a message.
const (
	posLength     = 8
	posCRC        = 12
	posMagic      = 16
	posAttributes = 17
	posRest       = 18

	attrCodecMask     = 0x07
	attrLogAppendTime = 0x08
)

// message is a decoded message. Its key and value alias the input.
type message struct {
	offset, timestamp int64
	magic             byte
	codec             batch.Codec
	logAppendTime     bool
	key, value        []byte
}

// Is reports whether b begins with a message of format 0 or 1.
func Is(b []byte) bool { return len(b) > posMagic && b[posMagic] < 2 }

// parse decodes the message at the start of b, and returns its size; 0 if b has only a part of it.
func parse(b []byte) (m message, size int, err error) {
	if len(b) < posRest {
		return m, 0, nil
	}
	m.offset = int64(binary.BigEndian.Uint64(b))
	size = posCRC + int(int32(binary.BigEndian.Uint32(b[posLength:])))
	switch {
	case !Is(b):
		return m, 0, batch.ErrMagic
	case size < posRest:
		return m, 0, batch.ErrLength
	case size > len(b):
		return m, 0, nil
	case crc32.ChecksumIEEE(b[posMagic:size]) != binary.BigEndian.Uint32(b[posCRC:]):
		return m, 0, batch.ErrCRC
	case m.offset < 0 || m.offset == math.MaxInt64:
		return m, 0, fmt.Errorf("%w: offset %d", batch.ErrRecord, m.offset)
	}
	m.magic, m.codec, m.timestamp = b[posMagic], batch.Codec(b[posAttributes]&attrCodecMask), batch.NoTimestamp
	if m.codec > batch.LZ4 {
		return m, 0, batch.ErrCodec
	}
	rest := b[posRest:size]
	if m.magic == 1 {
		if len(rest) < 8 {
			return m, 0, batch.ErrLength
		}
		m.timestamp, rest = int64(binary.BigEndian.Uint64(rest)), rest[8:]
		m.logAppendTime = b[posAttributes]&attrLogAppendTime != 0
	}
	var hasKey, hasValue bool
	m.key, rest, hasKey = cutBytes(rest)
	m.value, _, hasValue = cutBytes(rest)
	if !hasKey || !hasValue {
		return m, 0, batch.ErrLength
	}
	return m, size, nil
}

// cutBytes reads a key or a value. As in Kafka, every negative length means null.
func cutBytes(b []byte) (value, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n, b := int(int32(binary.BigEndian.Uint32(b))), b[4:]
	switch {
	case n < 0:
		return nil, b, true
	case n > len(b):
		return nil, nil, false
	}
	return b[:n], b[n:], true
}
