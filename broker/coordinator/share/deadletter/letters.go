package deadletter

import (
	"errors"
	"strconv"

	"millrace/broker/coordinator/recordlog"
	"millrace/broker/coordinator/share"
	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/batch"
)

// The causes in a letter, in Kafka's words.
const (
	rejected     = "Offset rejected by client."
	limitReached = "Offset delivery count exceeded the threshold."
)

const (
	// batchBytesMax limits a batch of letters, so that it fits a call of the cluster port.
	batchBytesMax = 7 << 20
	// batchBytes is the size at which a batch takes no further letter.
	batchBytes = 1 << 20
	// uncompressedMax limits the memory for one batch whose records are copied.
	uncompressedMax = 256 << 20
	// lengthBytes is the most that a length or a delta takes in a record.
	lengthBytes = 5
)

// letters is one batch of dead letters that is being composed.
type letters struct {
	group    string
	from     *replica.Partition
	copied   bool // letters have the key and the value of their records
	keyed    bool // the dead-letter topic takes only records with keys
	bytesMax int
	millis   int64

	batch *batch.Builder
	size  int // of batch, at most
	// count is the number of letters in batch. bare of them lack a copy that was wanted. refused further ones cannot be written.
	count, bare, refused int64
}

// compose adds letters until the batch is full, and returns the offset behind the record of the last one.
func (l *letters) compose(dead []share.Dead) (below int64, err error) {
	l.batch, l.size = batch.NewBuilder(0, 0), batch.HeaderSize
	source := cursor{part: l.from}
	defer source.reader.Close()
	for _, d := range dead {
		for offset := d.First; offset <= d.Last; offset++ {
			var original *batch.Record
			if l.copied {
				if original, err = source.at(offset); err != nil {
					return 0, err
				}
			}
			if !l.add(original, l.headers(d, offset)) {
				return offset, nil
			}
		}
	}
	return dead[len(dead)-1].Last + 1, nil
}

func (l *letters) headers(d share.Dead, offset int64) []batch.RecordHeader {
	cause := limitReached
	if d.Rejected {
		cause = rejected
	}
	return []batch.RecordHeader{
		{Key: "__dlq.errors.topic", Value: []byte(l.from.Topic)},
		{Key: "__dlq.errors.partition", Value: strconv.AppendInt(nil, int64(l.from.Index), 10)},
		{Key: "__dlq.errors.offset", Value: strconv.AppendInt(nil, offset, 10)},
		{Key: "__dlq.errors.group", Value: []byte(l.group)},
		{Key: "__dlq.errors.delivery.count", Value: strconv.AppendInt(nil, int64(d.Deliveries), 10)},
		{Key: "__dlq.errors.message", Value: []byte(cause)},
	}
}

// add adds one letter, unless it belongs into the next batch. original is nil if there is nothing to copy.
func (l *letters) add(original *batch.Record, headers []batch.RecordHeader) bool {
	size := 6 * lengthBytes
	for _, h := range headers {
		size += 1 + len(h.Key) + lengthBytes + len(h.Value)
	}
	var key, value []byte
	whole := original != nil && batch.HeaderSize+size+len(original.Key)+len(original.Value) <= l.bytesMax
	if whole {
		key, value = original.Key, original.Value
		size += len(key) + len(value)
	}
	switch {
	case batch.HeaderSize+size > l.bytesMax, l.keyed && key == nil:
		l.refused++
		return true
	case l.count > 0 && l.size+size > min(l.bytesMax, batchBytes):
		return false
	case l.copied && !whole:
		l.bare++
	}
	l.batch.Append(l.millis, key, value, headers)
	l.size += size
	l.count++
	return true
}

// build returns the batch, compressed with a codec if that is not nil. A batch that compression would make too large stays as it is.
func (l *letters) build(codec *batch.Codec) []byte {
	if codec != nil {
		l.batch.SetCodec(*codec)
		if raw := l.batch.Build(); len(raw) <= l.bytesMax {
			return raw
		}
		l.batch.SetCodec(batch.None)
	}
	return l.batch.Build()
}

// cursor reads the records of a partition at ascending offsets. It decompresses each batch once.
type cursor struct {
	part   *replica.Partition
	reader batch.Reader
	end    int64         // offset behind the batch of reader
	record *batch.Record // the first one of the batch that was not passed yet; nil if there is none
}

// at returns the record with an offset, which is valid until the next call. It returns nil for a record that is gone or damaged.
func (c *cursor) at(offset int64) (*batch.Record, error) {
	if offset >= c.end {
		if err := c.load(offset); err != nil {
			return nil, err
		}
	}
	for c.record != nil && c.reader.Offset(c.record) < offset {
		c.next()
	}
	if c.record == nil || c.reader.Offset(c.record) != offset {
		return nil, nil
	}
	return c.record, nil
}

func (c *cursor) next() {
	c.record = nil
	if r, err := c.reader.Next(); err == nil {
		c.record = &r
	}
}

// load reads the first batch that ends behind an offset.
func (c *cursor) load(offset int64) error {
	c.record = nil
	upTo := c.part.HighWatermark()
	if offset >= upTo {
		return replica.ErrNotAvailable // a new leader's high watermark may lag
	}
	spans, found, err := c.part.Read(engine.ReadRequest{Offset: offset, UpTo: upTo, MaxBytes: 1, MinOne: true, MayBlock: true, Checked: true}, false, nil)
	if _, damaged := errors.AsType[*engine.CorruptionError](err); damaged || errors.Is(err, engine.ErrOffsetOutOfRange) || err == nil && found.Bytes == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	raw, err := recordlog.Gather(nil, spans)
	if err != nil {
		return err
	}
	h, err := batch.ParseHeader(raw)
	if err == nil {
		_, err = batch.Validate(raw[:min(h.Size(), len(raw))])
	}
	if err != nil {
		_ = c.part.Log().Corrupt(offset, err) // reports the damage
		return nil
	}
	if c.end = h.NextOffset(); c.reader.Reset(raw[:h.Size()], uncompressedMax) == nil {
		c.next()
	}
	return nil
}
