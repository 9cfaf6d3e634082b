package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Rules are a topic's requirements for the records that a producer sends.
type Rules struct {
	Keys bool // every record needs a key

	// Timestamps must lie between these, in milliseconds. Records without a timestamp are exempt.
	OldestMillis, NewestMillis int64

	// RecordBytesMax limits each record of a compressed batch, without its length. 0 means no limit.
	RecordBytesMax int

	// BadMax is how many bad records are reported at most; the walk ends with the last of them.
	BadMax int
}

// PlausibleByHeader reports whether the header of a trusted producer's batch is enough to store it. If not, Inspect must decide:
//
//   - Compaction needs a key in every record, and a batch that it can read.
//   - The header does not tell the size of the largest record.
//   - The time index and retention use the max timestamp. Some clients leave it out, or write that of the last record.
//   - Only Inspect can name the records whose timestamps break the rules.
//   - The count of records decides how many offsets the batch takes. Hardly any batch has more records than bytes.
func (r *Rules) PlausibleByHeader(h *Header) bool {
	return !r.Keys && r.RecordBytesMax == 0 && h.NumRecords <= h.Length &&
		max(r.OldestMillis, 0) <= h.BaseTimestamp && h.BaseTimestamp <= h.MaxTimestamp && h.MaxTimestamp <= r.NewestMillis
}

func (r *Rules) limitsRecords(h *Header) bool { return r.RecordBytesMax > 0 && h.Codec() != None }

func (r *Rules) allowsTime(t int64) bool {
	return r.OldestMillis <= t && t <= r.NewestMillis || t == NoTimestamp
}

// BadRecord is a record that breaks a rule.
type BadRecord struct {
	Index     int32
	Timestamp int64
	Err       error // ErrNoKey, ErrTimestamp, or wraps ErrRecord
}

// Inspect checks the records of a whole batch from a producer: their number is that of the header, their offsets have
// no gaps, no bytes are left over, and all fulfil the rules. It keeps no records, and needs memory only for two pieces
// of the stream and for the codec's window.
//
// newest is the largest timestamp of the records, whatever the header says, or NoTimestamp. bad are the records that
// break a rule. With an error the walk ended early; if it ended in a record, that is the last of bad.
func Inspect(b []byte, rules *Rules, maxUncompressed int) (newest int64, bad []BadRecord, err error) {
	newest = NoTimestamp
	h, err := ParseHeader(b)
	if err != nil {
		return newest, nil, err
	}
	if h.Size() != len(b) {
		return newest, nil, ErrLength
	}
	s, err := openStream(b[HeaderSize:], h.Codec(), maxUncompressed)
	defer s.close()
	if err != nil {
		return newest, nil, err
	}
	return s.inspect(&h, rules)
}

// InspectPortable is Inspect for a batch whose header h has been parsed and verified. Go's decoders accept more than those
// of the Java client and librdkafka, so it returns ErrNotPortable unless the records are compressed in a form that all
// of them read. Recompress then either makes such a form, or says what is damaged.
func InspectPortable(b []byte, h *Header, rules *Rules, maxUncompressed int) (newest int64, bad []BadRecord, err error) {
	records := b[HeaderSize:]
	if h.Codec() == None {
		if size, count, newest := skim(records, h, rules, 0, NoTimestamp); count == h.NumRecords && size == len(records) {
			return newest, nil, nil
		}
	}
	s := streams.Get().(*stream)
	defer s.close()
	s.portable = true
	if err := s.open(records, h.Codec(), maxUncompressed); err != nil {
		return NoTimestamp, nil, err
	}
	return s.inspect(h, rules)
}

// DecoderBytes returns the memory for the window or the largest block, when Inspect or Recompress reads the whole batch b
// with the header h. It is 0 for gzip and lz4, whose formats limit them to a few MiB.
func DecoderBytes(b []byte, h *Header, maxUncompressed int) (memory int) {
	switch h.Codec() {
	case Zstd:
		_, memory = shapeOfZstd(b[HeaderSize:]).decoding(maxUncompressed)
	case Snappy:
		memory = min(largestSnappyBlock(b[HeaderSize:]), maxUncompressed)
	}
	return memory
}

func (s *stream) inspect(h *Header, rules *Rules) (newest int64, bad []BadRecord, err error) {
	newest = NoTimestamp
	for i := int32(0); i < h.NumRecords; i++ {
		if err := s.fill(1); err != nil {
			return newest, bad, err
		}
		var size int
		size, i, newest = skim(s.buf[s.pos:], h, rules, i, newest)
		if s.pos += size; i == h.NumRecords {
			break
		}
		t, wrong, err := s.inspectRecord(h, rules, i)
		if errors.Is(err, ErrRecord) {
			bad = append(bad, BadRecord{Index: i, Err: err})
		}
		if err != nil {
			return newest, bad, err
		}
		if newest = max(newest, t); wrong == nil {
			continue
		}
		if bad = append(bad, BadRecord{Index: i, Timestamp: t, Err: wrong}); len(bad) >= rules.BadMax {
			return newest, bad, nil
		}
	}
	return newest, bad, s.checkEnd(h)
}

// inspectRecord reads the next record, which has the index i. It returns its timestamp and the rule that it breaks, or
// an error if the walk cannot go on.
func (s *stream) inspectRecord(h *Header, rules *Rules, i int32) (t int64, wrong, err error) {
	if rules.limitsRecords(h) {
		if err := s.checkLength(i, rules.RecordBytesMax); err != nil {
			return 0, nil, err
		}
	}
	offset, delta, hasKey, what, err := s.record()
	switch t = h.BaseTimestamp + delta; {
	case err != nil:
	case what != "":
		err = fmt.Errorf("%w: record %d: %s", ErrRecord, i, what)
	case offset != i:
		wrong = fmt.Errorf("%w: record %d has the offset delta %d", ErrRecord, i, offset)
	case rules.Keys && !hasKey:
		wrong = ErrNoKey
	case !rules.allowsTime(t):
		wrong = ErrTimestamp
	}
	return t, wrong, err
}

// checkLength returns an error if the next record, which has the index i, announces more than most bytes.
func (s *stream) checkLength(i int32, most int) error {
	if err := s.fill(binary.MaxVarintLen32); err != nil {
		return err
	}
	if length, n := varint32(s.buf[s.pos:]); n > 0 && int(length) > most {
		return fmt.Errorf("%w: record %d has %d bytes, and max.decompressed.message.bytes is %d", ErrRecord, i, length, most)
	}
	return nil
}

// checkEnd checks that no bytes follow the last record.
func (s *stream) checkEnd(h *Header) error {
	if err := s.fill(1); err != nil {
		return err
	}
	if s.pos < len(s.buf) {
		return fmt.Errorf("%w: the header says %d", ErrTrailing, h.NumRecords)
	}
	return nil
}

// FirstSince returns the first record of a stored batch whose timestamp is at or after ts and whose offset is at or
// above from. Like Inspect, it keeps no records.
func FirstSince(b []byte, ts, from int64, maxUncompressed int) (offset, timestamp int64, ok bool, err error) {
	h, err := ParseHeader(b)
	if err != nil || h.NumRecords == 0 {
		return 0, 0, false, err
	}
	s, err := openStream(b[HeaderSize:h.Size()], h.Codec(), maxUncompressed)
	defer s.close()
	if err != nil {
		return 0, 0, false, err
	}
	for i := range h.NumRecords {
		offsetDelta, timestampDelta, _, what, err := s.record()
		if err != nil {
			return 0, 0, false, err
		}
		if what == "" {
			what = checkOffsetDelta(offsetDelta, -1, &h) // an offset outside of the batch belongs to another record
		}
		if what != "" {
			return 0, 0, false, fmt.Errorf("%w: record %d: %s", ErrRecord, i, what)
		}
		offset, timestamp = h.BaseOffset+int64(offsetDelta), h.BaseTimestamp+timestampDelta
		if h.LogAppendTime() {
			timestamp = h.MaxTimestamp
		}
		if timestamp >= ts && offset >= from {
			return offset, timestamp, true, nil
		}
	}
	return 0, 0, false, nil
}
