package sample

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/batch"
)

const (
	uncompressedMax = 256 << 20 // of one collected batch
	bookkeeping     = 160       // bytes of memory that a load needs for a batch besides its data
)

// Collector takes the batches of committed records from Fetch responses, until it has no more room.
type Collector struct {
	Room    int // remaining bytes of memory; the last batch may exceed them
	Batches []Batch

	reader     batch.Reader
	compressor compressor
}

// Add takes batches from the response for one partition, which was fetched at offset from with read_committed. It
// returns the offset for the next request.
func (c *Collector) Add(p *kmsg.FetchResponseTopicPartition, from int64) (next int64, err error) {
	defer c.reader.Close()
	aborted := slices.SortedFunc(slices.Values(p.AbortedTransactions), func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{} // by producer id
	next = from
	for rest := p.RecordBatches; c.Room > 0; {
		h, err := batch.ParseHeader(rest)
		if errors.Is(err, batch.ErrShort) || err == nil && h.Size() > len(rest) {
			break // a response may end inside a batch
		}
		if err == nil {
			_, err = batch.Validate(rest[:h.Size()])
		}
		if err != nil {
			return next, fmt.Errorf("offset %d: %w", next, err)
		}
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= h.LastOffset(); aborted = aborted[1:] {
			aborting[aborted[0].ProducerID] = true
		}
		switch {
		case h.IsControl():
			delete(aborting, h.ProducerID)
		case h.NumRecords > 0 && !(h.IsTransactional() && aborting[h.ProducerID]):
			if err := c.take(rest[:h.Size()], &h, from); err != nil {
				return next, fmt.Errorf("offset %d: %w", h.BaseOffset, err)
			}
		}
		next, rest = max(next, h.NextOffset()), rest[h.Size():]
	}
	return next, nil
}

// take adds the records of a stored batch at or after offset from. Their bytes stay as the producer compressed them,
// unless compaction or DeleteRecords has removed some: a broker refuses a batch with gaps, so it is built again.
func (c *Collector) take(stored []byte, h *batch.Header, from int64) error {
	if err := c.reader.Reset(stored, uncompressedMax); err != nil {
		return err
	}
	whole := h.NumRecords == h.LastOffsetDelta+1 && h.BaseOffset >= from
	b, builder := Batch{Span: math.MinInt64}, batch.NewBuilder(0, -1)
	records := 0
	for range h.NumRecords {
		r, err := c.reader.Next()
		if err != nil {
			return err
		}
		if c.reader.Offset(&r) < from {
			continue
		}
		records++
		b.Payload += len(r.Key) + len(r.Value)
		b.Span = max(b.Span, r.TimestampDelta)
		if !whole {
			builder.Append(0, r.Key, r.Value, r.Headers.AppendTo(nil))
		}
	}
	switch {
	case records == 0:
		return nil
	case whole:
		b.Data = slices.Clone(stored)
		batch.SetBaseOffset(b.Data, 0)
		batch.SetLeaderEpoch(b.Data, -1)
		binary.BigEndian.PutUint16(b.Data[attributesAt:], uint16(h.Codec())) // no transaction, append time or delete horizon
	default:
		b.Data, b.Span = c.compressor.compress(builder.Build(), h.Codec()), 0
	}
	batch.ClearForeignAttributes(b.Data) // for its new CRC, by which a saved sample is checked
	c.Batches = append(c.Batches, b)
	c.Room -= cap(b.Data) + bookkeeping
	return nil
}
