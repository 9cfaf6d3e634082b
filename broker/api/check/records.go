package check

import (
	"errors"
	"fmt"
	"math"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
)

// checkOnLoop checks a batch that keeps its codec. It leaves the batch to a checker, unchanged and not done, if the
// records decompress to much more than its cost assumes, or must be compressed anew.
func (b *Batch) checkOnLoop(s *Sender) {
	if !b.checkSent(s) {
		return
	}
	newest, bad, err := b.inspect(s, max(loopRatio*len(b.Bytes), loopOutputMin))
	if err == nil || !errors.Is(err, batch.ErrTooLarge) && !errors.Is(err, batch.ErrNotPortable) {
		b.judge(newest, bad, err)
	}
}

// checkFully checks a batch, however long that takes.
func (b *Batch) checkFully(s *Sender) {
	if !b.checkSent(s) {
		return
	}
	if b.changesCodec() {
		b.recompress(s, *b.topic.Codec)
	} else if newest, bad, err := b.inspect(s, b.uncompressedMax()); errors.Is(err, batch.ErrNotPortable) {
		b.recompress(s, b.Header.Codec())
	} else {
		b.judge(newest, bad, err)
	}
}

func (b *Batch) changesCodec() bool {
	return b.topic.Codec != nil && *b.topic.Codec != b.Header.Codec()
}

// trusted reports whether the batch is stored without a look at its records.
func (b *Batch) trusted(s *Sender) bool {
	if !b.topic.TrustCompressed || b.Header.Codec() == batch.None {
		return false
	}
	var rules batch.Rules
	b.fillRules(&rules, s)
	return rules.PlausibleByHeader(&b.Header)
}

func (b *Batch) inspect(s *Sender, sizeMax int) (newest int64, bad []batch.BadRecord, err error) {
	if b.trusted(s) {
		return b.Header.MaxTimestamp, nil, nil
	}
	var rules batch.Rules
	b.fillRules(&rules, s)
	return batch.InspectPortable(b.Bytes, &b.Header, &rules, sizeMax)
}

func (b *Batch) recompress(s *Sender, to batch.Codec) {
	var rules batch.Rules
	b.fillRules(&rules, s)
	out, newest, bad, err := batch.Recompress(b.Bytes, to, &rules, b.uncompressedMax(), b.topic.MaxMessageBytes)
	if out != nil {
		b.Bytes, b.holds = out, cap(out)
		b.reparse()
	}
	b.judge(newest, bad, err)
}

// fillRules sets the topic's rules for the records of a request.
func (b *Batch) fillRules(r *batch.Rules, s *Sender) {
	t := b.topic
	r.Keys, r.RecordBytesMax, r.BadMax = t.RequireKeys, t.MaxRecordBytes, BadRecordsMax
	if r.OldestMillis, r.NewestMillis = math.MinInt64, math.MaxInt64; t.LogAppendTime {
		return
	}
	r.OldestMillis = s.ArrivalMillis - t.TimestampBeforeMaxMillis
	if t.TimestampAfterMaxMillis < math.MaxInt64-s.ArrivalMillis {
		r.NewestMillis = s.ArrivalMillis + t.TimestampAfterMaxMillis
	}
}

// judge ends the check with the result of the walk over the records.
func (b *Batch) judge(newest int64, bad []batch.BadRecord, err error) {
	if b.done = true; err != nil || len(bad) > 0 {
		b.refuseRecords(bad, err)
		return
	}
	if b.Header.HasForeignAttributes() { // a tool that copies whole batches may pass on the delete horizon of its source
		batch.ClearForeignAttributes(b.Bytes)
		b.reparse()
	}
	if !b.topic.LogAppendTime && (newest != b.Header.MaxTimestamp || b.Header.LogAppendTime()) {
		// sarama before 1.45.1 leaves out the max timestamp, and kafka-go's Conn writes that of the last record.
		batch.SetCreateTime(b.Bytes, newest)
		b.reparse()
	}
}

func (b *Batch) refuseRecords(bad []batch.BadRecord, err error) {
	if len(bad) == 0 && errors.Is(err, batch.ErrOversized) {
		b.refuse(errcode.MessageTooLarge, err.Error()+" (max.message.bytes, compression.type)")
		return
	}
	b.Code = errcode.InvalidRecord
	for _, record := range bad {
		text := record.Err.Error()
		if errors.Is(record.Err, batch.ErrTimestamp) {
			text = fmt.Sprintf("timestamp %d is outside the range that the topic accepts", record.Timestamp)
			if err == nil {
				b.refuse(errcode.InvalidTimestamp, text)
			}
		}
		if b.Message == "" {
			b.Message = text
		}
		b.name(record.Index, text)
	}
	if err != nil {
		b.Message = err.Error()
	}
	if errors.Is(err, batch.ErrTooLarge) {
		b.Message += fmt.Sprintf(" of %d MiB, or %d times the size of the batch if that is more (snappy: %d times)",
			maxUncompressedBytes>>20, streamRatio, snappyRatio)
	}
}

// A batch may decompress to maxUncompressedBytes, or to a multiple of its size if that is more. For a stream this limits
// time, not memory. Most clients send snappy as one block, which is decompressed as a whole.
const (
	maxUncompressedBytes = 256 << 20
	streamRatio          = 16
	snappyRatio          = 5
)

// uncompressedMax returns the largest decompressed size of the batch. It is the only such limit: the engine reads every
// batch that it has stored (batch.NoLimit). Batches that are checked only by their header have no limit.
func (b *Batch) uncompressedMax() int {
	if b.Header.Codec() == batch.Snappy {
		return max(maxUncompressedBytes, snappyRatio*len(b.Bytes))
	}
	return max(maxUncompressedBytes, streamRatio*len(b.Bytes))
}
