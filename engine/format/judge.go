package format

import (
	"fmt"
	"io"
	"math"

	"millrace/engine/batch"
	"millrace/engine/epoch"
)

// Judge checks what Kafka's CRC leaves out of a stored batch: its base offset, its length and its leader epoch. Every reader of segments
// uses it, in the broker and in the offline tools.
//
// A wrong base offset makes a batch overlap one of its neighbours, unless it moves the batch within a hole. Only an index entry shows that.
type Judge struct {
	Segment io.ReaderAt
	Seed    StubSeed
	Size    int64
	Next    int64 // offset after the last batch; math.MaxInt64 if it is not known

	// Epochs is the log's history from the log start Start on. An empty one checks nothing.
	Epochs epoch.Cache
	Start  int64
	// Index returns the last index entry at or below a position. It may be nil.
	Index func(pos int64) (offset, entryPos int64)
}

// Problem returns what is wrong with the item at pos, or "". The item before it ends at the offset last, or later.
func (j *Judge) Problem(item *Item, pos, last int64) string {
	end := pos + item.Bytes()
	switch {
	case end > j.Size:
		return "a batch reaches beyond its segment"
	case !j.fits(&item.Header, last):
		return fmt.Sprintf("offsets %d to %d do not follow %d or go beyond %d", item.BaseOffset, item.LastOffset(), last, j.Next)
	case end == j.Size && item.NextOffset() != j.Next && j.Next != math.MaxInt64:
		return fmt.Sprintf("the last batch ends at offset %d, the checkpoint says %d", item.NextOffset(), j.Next)
	}
	if problem := j.placeProblem(item, pos, last); problem != "" {
		return problem
	}
	return j.EpochProblem(&item.Header)
}

func (j *Judge) fits(h *batch.Header, last int64) bool {
	return last <= h.BaseOffset && h.BaseOffset < j.Next-int64(h.LastOffsetDelta)
}

// placeProblem compares the base offset with the index, and behind a hole also with the next batch.
func (j *Judge) placeProblem(item *Item, pos, last int64) string {
	indexed := j.indexed(pos)
	if item.IsStub() || item.BaseOffset == indexed || item.BaseOffset == last && indexed < 0 { // a stub's checksum covers its offset
		return ""
	}
	next, ok := j.ItemAt(pos + item.Bytes())
	highest := next.BaseOffset - int64(item.LastOffsetDelta) - 1 // the base offset at which the item would touch the next one
	switch {
	case !ok || !j.fits(&next.Header, last) || highest < last:
		return "" // the next batch is the damaged one
	case item.BaseOffset > highest:
		return fmt.Sprintf("offsets %d to %d do not lie between %d and the next batch at %d", item.BaseOffset, item.LastOffset(), last, next.BaseOffset)
	case last <= indexed && indexed <= highest:
		return fmt.Sprintf("a batch has offset %d, the index says %d", item.BaseOffset, indexed)
	}
	return ""
}

// indexed returns the offset that the index has for a position, or -1. The start of a segment may stand for no entry.
func (j *Judge) indexed(pos int64) int64 {
	if j.Index != nil && pos > 0 {
		if offset, at := j.Index(pos); at == pos {
			return offset
		}
	}
	return -1
}

// EpochProblem compares the leader epoch of a batch with the history. It returns "" if they agree, or if the batch is below the log start.
func (j *Judge) EpochProblem(h *batch.Header) string {
	if want, ok := j.Epochs.EpochAt(max(h.BaseOffset, j.Start)); ok && h.LeaderEpoch != want && h.NextOffset() > j.Start {
		return fmt.Sprintf("offset %d has epoch %d, the checkpoint says %d", h.BaseOffset, h.LeaderEpoch, want)
	}
	return ""
}

// ItemAt returns the batch header or the stub at pos, if one can be read there. It does not judge it.
func (j *Judge) ItemAt(pos int64) (Item, bool) {
	if pos+batch.HeaderSize > j.Size {
		return Item{}, false
	}
	b := make([]byte, min(StubBytes, j.Size-pos))
	if ReadFull(j.Segment, b, pos) != nil {
		return Item{}, false
	}
	item, err := ParseItem(b, j.Seed)
	return item, err == nil
}
