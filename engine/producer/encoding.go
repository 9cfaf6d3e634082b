package producer

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// ErrCorrupt is wrapped by every error of Decode.
var ErrCorrupt = errors.New("producer: damaged section")

// The encoding, part of the checkpoint format. Fixed fields, big endian:
//
//	int8 version, int32 number of entries, then each, by producer id
//	version 2: int32 number of markers that are not settled, then for each, in the order of the log:
//	int64 offset, and the producer's entry from before it
//
// An entry:
//
//	int64 producer id, int64 last timestamp, int64 seen millis, int64 txn first offset,
//	int32 coordinator epoch, int16 epoch, int8 number of batches, then for each, oldest first:
//	int64 last offset, int64 timestamp, int32 last sequence, int32 offset delta (-1 in the first: all batches were cut)
//
// Version 1 is written if there is no such marker, because versions without transactions read no other.
const (
	versionPlain = 1
	versionEnded = 2
	headSize     = 5
	entrySize    = 39
	sentSize     = 24
	offsetAbsent = int64(-1)
)

// AppendTo encodes the state behind b.
func (s *State) AppendTo(b []byte) []byte {
	if s.Remembers() {
		b = append(b, versionEnded)
	} else {
		b = append(b, versionPlain)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(s.entries)))
	sorted := make([]*entry, 0, len(s.entries))
	for _, e := range s.entries {
		sorted = append(sorted, e)
	}
	slices.SortFunc(sorted, func(a, b *entry) int { return cmp.Compare(a.producerID, b.producerID) })
	for _, e := range sorted {
		b = e.appendTo(b)
	}
	if !s.Remembers() {
		return b
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(s.ended)))
	for i := range s.ended {
		b = binary.BigEndian.AppendUint64(b, uint64(s.ended[i].marker))
		b = s.ended[i].appendTo(b)
	}
	return b
}

// appendTo encodes the entry from before the marker.
func (t *endedTxn) appendTo(b []byte) []byte {
	e := t.before
	e.earlier = &t.earlier
	return e.appendTo(b)
}

func (e *entry) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(e.producerID))
	b = binary.BigEndian.AppendUint64(b, uint64(e.lastTimestamp))
	b = binary.BigEndian.AppendUint64(b, uint64(e.seenMillis))
	b = binary.BigEndian.AppendUint64(b, uint64(e.txnFirstOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(e.coordinatorEpoch))
	b = binary.BigEndian.AppendUint16(b, uint16(e.epoch))
	b = append(b, e.count)
	for i := range e.count {
		t := e.batch(i)
		b = binary.BigEndian.AppendUint64(b, uint64(t.lastOffset))
		b = binary.BigEndian.AppendUint64(b, uint64(t.timestamp))
		b = binary.BigEndian.AppendUint32(b, uint32(t.lastSeq))
		b = binary.BigEndian.AppendUint32(b, uint32(t.offsetDelta))
	}
	return b
}

// IsPlain reports whether every version can read the encoded state b.
func IsPlain(b []byte) bool { return len(b) == 0 || b[0] == versionPlain }

// Decode decodes what AppendTo wrote, all of b. It takes any producer id, epoch, sequence and timestamp, because clients
// choose them, and a stored batch must never keep the broker from starting.
func Decode(b []byte) (*State, error) {
	if len(b) < headSize || b[0] != versionPlain && b[0] != versionEnded {
		return nil, fmt.Errorf("%w: not version %d or %d", ErrCorrupt, versionPlain, versionEnded)
	}
	withEnded := b[0] == versionEnded
	count, b, err := decodeCount(b[1:], entrySize)
	if err != nil {
		return nil, err
	}
	s := &State{entries: make(map[int64]*entry, count)}
	entries := make([]*entry, 0, count)
	for i := range count {
		e := new(entry)
		if b, err = e.decode(b); err != nil {
			return nil, err
		}
		if i > 0 && e.producerID <= entries[i-1].producerID {
			return nil, fmt.Errorf("%w: producer %d after %d", ErrCorrupt, e.producerID, entries[i-1].producerID)
		}
		s.put(e)
		entries = append(entries, e)
		if e.txnFirstOffset >= 0 {
			s.held.list = append(s.held.list, heldTxn{e.txnFirstOffset, e.producerID, txnOpen})
		}
	}
	if withEnded {
		if b, err = s.decodeEnded(b); err != nil {
			return nil, err
		}
	}
	if len(b) != 0 {
		return nil, fmt.Errorf("%w: %d bytes left over", ErrCorrupt, len(b))
	}
	if !s.held.sort() {
		return nil, fmt.Errorf("%w: a producer with two transactions at one offset", ErrCorrupt)
	}
	s.linkAll(entries)
	return s, nil
}

// decodeCount reads the number of entries, each of which takes at least size bytes.
func decodeCount(b []byte, size int) (count int64, rest []byte, err error) {
	if len(b) < 4 {
		return 0, nil, fmt.Errorf("%w: cut short", ErrCorrupt)
	}
	count, rest = int64(binary.BigEndian.Uint32(b)), b[4:]
	if count > int64(len(rest)/size) {
		return 0, nil, fmt.Errorf("%w: %d entries in %d bytes", ErrCorrupt, count, len(rest))
	}
	return count, rest, nil
}

func (s *State) decodeEnded(b []byte) ([]byte, error) {
	count, b, err := decodeCount(b, 8+entrySize)
	if err != nil {
		return nil, err
	}
	if count == 0 {
		return nil, fmt.Errorf("%w: version %d without a marker", ErrCorrupt, versionEnded)
	}
	s.ended = make([]endedTxn, count)
	last := int64(math.MinInt64)
	for i := range s.ended {
		t := &s.ended[i]
		t.marker = int64(binary.BigEndian.Uint64(b))
		var before entry
		if b, err = before.decode(b[8:]); err != nil {
			return nil, err
		}
		t.keep(&before)
		if t.marker <= last || t.marker <= t.before.txnFirstOffset || t.marker < 0 || i+1 < len(s.ended) && len(b) < 8+entrySize {
			return nil, fmt.Errorf("%w: marker at offset %d", ErrCorrupt, t.marker)
		}
		last = t.marker
		if first := t.before.txnFirstOffset; first >= 0 {
			s.held.list = append(s.held.list, heldTxn{first, t.before.producerID, txnEnded})
		}
	}
	return b, nil
}

func (e *entry) decode(b []byte) (rest []byte, err error) {
	if len(b) < entrySize {
		return nil, fmt.Errorf("%w: cut short", ErrCorrupt)
	}
	*e = entry{
		producerID:       int64(binary.BigEndian.Uint64(b)),
		lastTimestamp:    int64(binary.BigEndian.Uint64(b[8:])),
		seenMillis:       int64(binary.BigEndian.Uint64(b[16:])),
		txnFirstOffset:   int64(binary.BigEndian.Uint64(b[24:])),
		coordinatorEpoch: int32(binary.BigEndian.Uint32(b[32:])),
		epoch:            int16(binary.BigEndian.Uint16(b[36:])),
		count:            b[38],
	}
	b = b[entrySize:]
	if e.count > batchesKept || len(b) < int(e.count)*sentSize || e.txnFirstOffset < offsetAbsent {
		return nil, fmt.Errorf("%w: producer %d", ErrCorrupt, e.producerID)
	}
	if e.count > 1 {
		e.earlier = new(earlierBatches)
	}
	for i := range e.count {
		t := sentBatch{
			lastOffset:  int64(binary.BigEndian.Uint64(b)),
			timestamp:   int64(binary.BigEndian.Uint64(b[8:])),
			lastSeq:     int32(binary.BigEndian.Uint32(b[16:])),
			offsetDelta: int32(binary.BigEndian.Uint32(b[20:])),
		}
		if t.offsetDelta < -1 || t.offsetDelta < 0 && i > 0 || t.firstOffset() < 0 || i > 0 && t.firstOffset() <= e.batch(i-1).lastOffset {
			return nil, fmt.Errorf("%w: producer %d, batch %d", ErrCorrupt, e.producerID, i)
		}
		*e.batch(i) = t
		b = b[sentSize:]
	}
	return b, nil
}
