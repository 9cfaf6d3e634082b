package lag

import (
	"math"

	"millrace/engine/batch"
)

// NothingUnread is the timestamp for a partition without an unread record. Its Age is 0.
const NothingUnread = math.MaxInt64

// readsMax bounds the reads of one search. Only a long run of batches without records needs more than one.
const readsMax = 16

// Oldest returns the timestamp of the first record with an offset from position up to end, NothingUnread if there is
// none, or Unknown. Transaction markers do not count: many consumers never commit past the last one.
//
// read returns record batches, beginning with the one that contains an offset. The last one may be cut short.
func Oldest(position, end int64, read func(offset int64) ([]byte, error)) int64 {
	if position < 0 || end < 0 {
		return Unknown
	}
	for range readsMax {
		if position >= end {
			return NothingUnread
		}
		batches, err := read(position)
		if err != nil {
			return Unknown
		}
		timestamp, next, found := search(batches, position, end)
		switch {
		case found:
			return timestamp
		case next == position:
			return Unknown
		}
		position = next
	}
	return Unknown
}

// search looks for the first record from position on. If batches has none, next is the offset at which to go on.
func search(batches []byte, position, end int64) (timestamp, next int64, found bool) {
	for position < end {
		h, err := batch.ParseHeader(batches)
		if err != nil || h.Size() > len(batches) {
			break
		}
		if !h.IsControl() && h.NextOffset() > position {
			offset, timestamp, ok, err := batch.FirstSince(batches, math.MinInt64, position, batch.NoLimit)
			switch {
			case err != nil:
				return Unknown, position, true
			case ok && offset < end:
				return max(timestamp, Unknown), position, true
			}
		}
		position, batches = max(position, h.NextOffset()), batches[h.Size():]
	}
	return Unknown, position, false
}
