package group

import (
	"math"
	"unicode/utf8"
)

// PartitionFor returns the partition of __consumer_offsets for a group. It uses Java's hash of the id, like Kafka, so
// that groups are found in a log that Kafka wrote.
func PartitionFor(groupID string, partitions int32) int32 {
	h := javaHash(groupID)
	switch { // Kafka's Utils.abs, not the mask that its producers use
	case h == math.MinInt32:
		h = 0
	case h < 0:
		h = -h
	}
	return h % partitions
}

// javaHash returns the result of java.lang.String.hashCode, which is defined over UTF-16 code units.
func javaHash(s string) int32 {
	var h int32
	for _, r := range s {
		if r >= 0x10000 {
			r -= 0x10000
			h = 31*h + (0xd800 + r>>10)
			h = 31*h + (0xdc00 + r&0x3ff)
			continue
		}
		h = 31*h + r
	}
	return h
}

// utf16Len returns the length in UTF-16 code units, like Java's String.length.
func utf16Len(s string) int {
	n := utf8.RuneCountInString(s)
	for _, r := range s {
		if r >= 0x10000 {
			n++
		}
	}
	return n
}
