package record

import "encoding/binary"

// Functions for values in Kafka's flexible encoding, in which the length is stored plus one, and 0 means null.

func appendLen(b []byte, n int) []byte { return binary.AppendUvarint(b, uint64(n+1)) }

func appendInt16(b []byte, n int16) []byte { return binary.BigEndian.AppendUint16(b, uint16(n)) }

func appendInt32(b []byte, n int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(n)) }

func appendInt64(b []byte, n int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(n)) }

func appendText(b []byte, s string) []byte { return append(appendLen(b, len(s)), s...) }

// appendOptional appends a string, or null if it is empty.
func appendOptional(b []byte, s string) []byte {
	if s == "" {
		return append(b, 0)
	}
	return appendText(b, s)
}

func appendTexts(b []byte, list []string) []byte {
	b = appendLen(b, len(list))
	for _, s := range list {
		b = appendText(b, s)
	}
	return b
}

func appendInt32s(b []byte, list []int32) []byte {
	b = appendLen(b, len(list))
	for _, n := range list {
		b = appendInt32(b, n)
	}
	return b
}

// appendTag appends one tagged field. The number of tagged fields must precede the first one.
func appendTag(b []byte, tag uint64, field []byte) []byte {
	b = binary.AppendUvarint(b, tag)
	b = binary.AppendUvarint(b, uint64(len(field)))
	return append(b, field...)
}
