package recordlog

import (
	"errors"
	"fmt"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/batch"
)

// Log implements coordinator.Log.
type Log struct {
	part     *replica.Partition
	maxBatch int // bytes of the largest batch that goes to the write-ahead log in one piece
	now      func() time.Time
}

// New returns the log of a partition. maxBatch is engine.CommitBatchBytes; now gives the records their timestamps.
func New(p *replica.Partition, maxBatch int, now func() time.Time) *Log {
	return &Log{p, maxBatch, now}
}

// Start implements coordinator.Log.
func (l *Log) Start() int64 { return l.part.Log().LogStartOffset() }

// End implements coordinator.Log.
func (l *Log) End() int64 { return l.part.Log().AppendedEnd() }

// Committed implements coordinator.Log.
func (l *Log) Committed() int64 { return l.part.HighWatermark() }

// WaitFor implements coordinator.Log.
func (l *Log) WaitFor(end int64, w coordinator.Waiter) (committed bool, err error) {
	return l.part.WaitFor(end, w, 0)
}

// OnRoom implements coordinator.Log. f runs on the driver thread of the log's shard.
func (l *Log) OnRoom(f func()) { l.part.Log().OnRoom(f) }

// Damaged implements coordinator.Log. The engine has reported the damage, and the load is repeated until it is healed or the lead has moved.
func (l *Log) Damaged(error) bool { return false }

// batchBytes is the size from which the records of one step are split into several batches, so that the deletion of a large
// group fits into commits.
const batchBytes = 512 << 10

// Append implements coordinator.Log.
func (l *Log) Append(records []coordinator.Record) (written int, end int64, err error) {
	for written < len(records) {
		n := l.together(records[written:])
		raw := l.build(records[written : written+n])
		h, err := batch.ParseHeader(raw)
		if err != nil {
			panic(fmt.Sprintf("BUG: built a bad batch: %v", err))
		}
		res, _, err := l.part.Append(engine.AppendRequest{Batch: raw, Header: h, Origin: engine.Coordinator}, replica.Acks{All: true}, nil, 0)
		if errors.Is(err, engine.ErrBusy) {
			err = coordinator.ErrBusy
		}
		if err != nil {
			return written, end, err
		}
		written, end = written+n, res.LastOffset+1
	}
	return written, end, nil
}

// together returns how many of the first records share a batch: those of one producer, or of none, up to a size. A marker is alone.
func (l *Log) together(records []coordinator.Record) int {
	most := min(batchBytes, l.maxBatch/2) // the framing of small records adds up to half their size
	first, n, size := &records[0], 0, 0
	for n < len(records) {
		r := &records[n]
		if n > 0 && (r.End != nil || !sameProducer(r.Producer, first.Producer) || size+len(r.Key)+len(r.Value) > most) {
			break
		}
		size += len(r.Key) + len(r.Value)
		if n++; r.End != nil {
			break
		}
	}
	return n
}

func sameProducer(a, b *coordinator.Producer) bool {
	return a == b || a != nil && b != nil && *a == *b
}

// build makes one batch.
func (l *Log) build(records []coordinator.Record) []byte {
	timestamp, first := l.now().UnixMilli(), &records[0]
	if first.End != nil {
		marker := batch.Abort
		if first.End.Commit {
			marker = batch.Commit
		}
		return batch.BuildMarker(0, 0, first.Producer.ID, first.Producer.Epoch, timestamp, marker, first.End.CoordinatorEpoch)
	}
	b := batch.NewBuilder(0, 0)
	if first.Producer != nil {
		b.SetProducer(first.Producer.ID, first.Producer.Epoch, 0)
		b.SetTransactional()
	}
	keys, size := 0, 0
	for _, r := range records {
		keys, size = keys+len(r.Key), size+len(r.Value)
	}
	b.Grow(len(records), keys+size)
	for _, r := range records {
		b.Append(timestamp, r.Key, r.Value, nil)
	}
	if size > batchBytes {
		// A single record this large is a group whose members repeat the same thousands of topic names: it compresses well.
		b.SetCodec(batch.Zstd)
	}
	return b.Build()
}
