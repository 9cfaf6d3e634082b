package batch

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/crc32"
)

// HeaderSize is the size of a batch without its records.
const HeaderSize = 61

// Positions of the fields, part of the wire and disk format.
const (
	posBaseOffset      = 0
	posLength          = 8
	posLeaderEpoch     = 12
	posMagic           = 16
	posCRC             = 17
	posAttributes      = 21 // the CRC covers everything from here on
	posLastOffsetDelta = 23
	posBaseTimestamp   = 27
	posMaxTimestamp    = 35
	posProducerID      = 43
	posProducerEpoch   = 51
	posBaseSequence    = 53
	posNumRecords      = 57

	lengthEnd = 12              // the length field counts bytes after itself
	minLength = HeaderSize - 12 // of a batch with no records
)

// Attribute bits.
const (
	attrCodecMask     = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
	attrDeleteHorizon = 0x40

	// attrForeign are the bits that no producer's batch may keep: the delete horizon, and those that have no meaning yet.
	attrForeign = ^int16(attrDeleteHorizon - 1)
)

// NoProducerID, NoSequence and NoTimestamp mark absent fields.
const (
	NoProducerID = int64(-1)
	NoSequence   = int32(-1)
	NoTimestamp  = int64(-1)
)

// ChecksumFrom is the position in a batch from which on its CRC covers it.
const ChecksumFrom = posAttributes

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header is the decoded fixed part of a batch.
type Header struct {
	BaseOffset      int64
	Length          int32 // bytes after the length field
	LeaderEpoch     int32
	Magic           int8
	CRC             uint32
	Attributes      int16
	LastOffsetDelta int32
	BaseTimestamp   int64
	MaxTimestamp    int64
	ProducerID      int64
	ProducerEpoch   int16
	BaseSequence    int32
	NumRecords      int32
}

// Size is the length of the whole batch in bytes.
func (h *Header) Size() int { return lengthEnd + int(h.Length) }

// LastOffset is the offset of the last record, or of the last one that the batch had before compaction.
func (h *Header) LastOffset() int64 { return h.BaseOffset + int64(h.LastOffsetDelta) }

// NextOffset is the first offset after the batch.
func (h *Header) NextOffset() int64 { return h.LastOffset() + 1 }

// LastSequence is the sequence number of the last record. Sequences wrap from 2^31-1 to 0. It is valid only if HasProducer.
func (h *Header) LastSequence() int32 {
	if h.BaseSequence == NoSequence {
		return NoSequence
	}
	return AddSequence(h.BaseSequence, h.LastOffsetDelta)
}

// AddSequence is sequence + delta, modulo 2^31.
func AddSequence(sequence, delta int32) int32 {
	return int32((int64(sequence) + int64(delta)) & 0x7fffffff)
}

// IsControl reports whether the batch is a control batch, which clients must not see as records.
func (h *Header) IsControl() bool { return h.Attributes&attrControl != 0 }

// IsTransactional reports whether the batch belongs to a transaction.
func (h *Header) IsTransactional() bool { return h.Attributes&attrTransactional != 0 }

// Unstamped reports whether the header shows a record without a timestamp: either no record has one, or the first has none.
func (h *Header) Unstamped() bool {
	return h.MaxTimestamp < 0 || h.BaseTimestamp == NoTimestamp && !h.LogAppendTime()
}

// LogAppendTime reports whether the broker has set MaxTimestamp, which is then the timestamp of every record of the batch.
func (h *Header) LogAppendTime() bool { return h.Attributes&attrLogAppendTime != 0 }

// Codec is the compression of the records.
func (h *Header) Codec() Codec { return Codec(h.Attributes & attrCodecMask) }

// HasProducer reports whether the batch has a producer id (idempotent producer or transaction).
func (h *Header) HasProducer() bool { return h.ProducerID != NoProducerID }

// DeleteHorizon is the time in milliseconds from which on compaction may remove the tombstones, or the marker, of the
// batch. The first compaction that meets them writes it (KIP-534).
func (h *Header) DeleteHorizon() (millis int64, ok bool) {
	if h.Attributes&attrDeleteHorizon == 0 {
		return 0, false
	}
	return h.BaseTimestamp, true
}

// Thinned reports whether the batch has a delete horizon and has lost records. Once the horizon has passed, these may
// have been tombstones or a transaction marker.
func (h *Header) Thinned() bool {
	return h.Attributes&attrDeleteHorizon != 0 && h.NumRecords <= h.LastOffsetDelta
}

// ParseHeader decodes the header of the batch at the start of b and makes the checks that need no records. b may hold
// less or more than the whole batch, but at least HeaderSize bytes.
func ParseHeader(b []byte) (h Header, err error) {
	err = h.Parse(b)
	return h, err
}

// Parse is ParseHeader into h. It spares the copy of the result, which takes longer than the parsing.
func (h *Header) Parse(b []byte) error {
	if len(b) < HeaderSize {
		return ErrShort
	}
	h.BaseOffset = int64(binary.BigEndian.Uint64(b[posBaseOffset:]))
	h.Length = int32(binary.BigEndian.Uint32(b[posLength:]))
	h.LeaderEpoch = int32(binary.BigEndian.Uint32(b[posLeaderEpoch:]))
	h.Magic = int8(b[posMagic])
	h.CRC = binary.BigEndian.Uint32(b[posCRC:])
	h.Attributes = int16(binary.BigEndian.Uint16(b[posAttributes:]))
	h.LastOffsetDelta = int32(binary.BigEndian.Uint32(b[posLastOffsetDelta:]))
	h.BaseTimestamp = int64(binary.BigEndian.Uint64(b[posBaseTimestamp:]))
	h.MaxTimestamp = int64(binary.BigEndian.Uint64(b[posMaxTimestamp:]))
	h.ProducerID = int64(binary.BigEndian.Uint64(b[posProducerID:]))
	h.ProducerEpoch = int16(binary.BigEndian.Uint16(b[posProducerEpoch:]))
	h.BaseSequence = int32(binary.BigEndian.Uint32(b[posBaseSequence:]))
	h.NumRecords = int32(binary.BigEndian.Uint32(b[posNumRecords:]))
	switch {
	case h.Magic != 2:
		return ErrMagic
	case h.Length < minLength:
		return ErrLength
	case h.Codec() >= codecCount:
		return ErrCodec
	case h.LastOffsetDelta < 0, h.NumRecords < 0, int64(h.NumRecords) > int64(h.LastOffsetDelta)+1:
		// Compaction leaves fewer records than offsets. More are never valid.
		return ErrCount
	}
	return nil
}

// PeekSize returns the size of the batch at the start of b from its length field. b needs 12 bytes. The result is at
// least HeaderSize.
func PeekSize(b []byte) (int, error) {
	if len(b) < lengthEnd {
		return 0, ErrShort
	}
	length := int32(binary.BigEndian.Uint32(b[posLength:]))
	if length < minLength {
		return 0, ErrLength
	}
	return lengthEnd + int(length), nil
}

// PeekLastOffsetDelta reads the field of a batch that was verified before.
func PeekLastOffsetDelta(b []byte) int32 {
	return int32(binary.BigEndian.Uint32(b[posLastOffsetDelta:]))
}

// PeekMaxTimestamp reads the newest timestamp of a valid header; -1 if the records have none.
func PeekMaxTimestamp(b []byte) int64 {
	return int64(binary.BigEndian.Uint64(b[posMaxTimestamp:]))
}

// Validate parses b as exactly one whole batch and checks its CRC. It does not check the records: see Inspect and CheckRecords.
func Validate(b []byte) (h Header, err error) {
	if err = h.Parse(b); err == nil {
		err = h.Verify(b)
	}
	return h, err
}

// Verify checks the length and the CRC of the batch b, whose header is h.
func (h *Header) Verify(b []byte) error {
	switch {
	case h.Size() > len(b):
		return ErrShort
	case h.Size() < len(b):
		return ErrLength
	case crc32.Checksum(b[posAttributes:], castagnoli) != h.CRC:
		return ErrCRC
	}
	return nil
}

// CheckProduced checks what only batches of a producer must fulfil: no gaps, at least one record, no control batch, no
// producer id below -1, and a sequence if there is a producer id. (Kafka: LogValidator.validateBatch.)
func (h *Header) CheckProduced() error {
	switch {
	case h.NumRecords <= 0 || int64(h.NumRecords) != int64(h.LastOffsetDelta)+1:
		return fmt.Errorf("%w: %d records, last offset delta %d", ErrCount, h.NumRecords, h.LastOffsetDelta)
	case h.IsControl():
		return fmt.Errorf("%w: clients may not write control batches", ErrControl)
	case h.ProducerID < NoProducerID: // release 0.8.0 does not start with the state of such a producer
		return fmt.Errorf("%w: negative producer id %d", ErrRecord, h.ProducerID)
	case h.HasProducer() && h.BaseSequence < 0:
		return fmt.Errorf("%w: producer id %d with sequence %d", ErrRecord, h.ProducerID, h.BaseSequence)
	case h.IsTransactional() && !h.HasProducer():
		return fmt.Errorf("%w: transactional batch without a producer id", ErrRecord)
	}
	return nil
}

// HasForeignAttributes reports whether a producer's batch has a delete horizon, which only compaction may set, or an attribute that
// the format does not define yet.
func (h *Header) HasForeignAttributes() bool { return h.Attributes&attrForeign != 0 }

// ClearForeignAttributes removes these attributes from the whole batch b, and computes the CRC anew. The records keep their timestamps.
func ClearForeignAttributes(b []byte) {
	binary.BigEndian.PutUint16(b[posAttributes:], binary.BigEndian.Uint16(b[posAttributes:])&uint16(^attrForeign))
	setCRC(b)
}

// SetBaseOffset writes the base offset. The CRC does not cover it.
func SetBaseOffset(b []byte, offset int64) {
	binary.BigEndian.PutUint64(b[posBaseOffset:], uint64(offset))
}

// SetLeaderEpoch stamps the leader epoch. The CRC does not cover it.
func SetLeaderEpoch(b []byte, epoch int32) {
	binary.BigEndian.PutUint32(b[posLeaderEpoch:], uint32(epoch))
}

// SetLogAppendTime makes millis the timestamp of every record of the whole batch
// b and computes the CRC anew. Base timestamp and deltas stay, as in Kafka.
func SetLogAppendTime(b []byte, millis int64) {
	b[posAttributes+1] |= attrLogAppendTime
	SetMaxTimestamp(b, millis)
}

// SetCreateTime makes the records of the whole batch b keep their own timestamps, the
// largest of which is newest, and computes the CRC anew.
func SetCreateTime(b []byte, newest int64) {
	b[posAttributes+1] &^= attrLogAppendTime
	SetMaxTimestamp(b, newest)
}

// SetMaxTimestamp replaces the max timestamp of the whole batch b and computes
// the CRC anew.
func SetMaxTimestamp(b []byte, millis int64) {
	binary.BigEndian.PutUint64(b[posMaxTimestamp:], uint64(millis))
	setCRC(b)
}

func setCRC(b []byte) {
	binary.BigEndian.PutUint32(b[posCRC:], crc32.Checksum(b[posAttributes:], castagnoli))
}

// put writes all of h but the CRC, which needs the records.
func (h *Header) put(b []byte) {
	_ = b[HeaderSize-1]
	binary.BigEndian.PutUint64(b[posBaseOffset:], uint64(h.BaseOffset))
	binary.BigEndian.PutUint32(b[posLength:], uint32(h.Length))
	binary.BigEndian.PutUint32(b[posLeaderEpoch:], uint32(h.LeaderEpoch))
	b[posMagic] = byte(h.Magic)
	binary.BigEndian.PutUint16(b[posAttributes:], uint16(h.Attributes))
	binary.BigEndian.PutUint32(b[posLastOffsetDelta:], uint32(h.LastOffsetDelta))
	binary.BigEndian.PutUint64(b[posBaseTimestamp:], uint64(h.BaseTimestamp))
	binary.BigEndian.PutUint64(b[posMaxTimestamp:], uint64(h.MaxTimestamp))
	binary.BigEndian.PutUint64(b[posProducerID:], uint64(h.ProducerID))
	binary.BigEndian.PutUint16(b[posProducerEpoch:], uint16(h.ProducerEpoch))
	binary.BigEndian.PutUint32(b[posBaseSequence:], uint32(h.BaseSequence))
	binary.BigEndian.PutUint32(b[posNumRecords:], uint32(h.NumRecords))
}
