package check

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/crc32"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/engine/batch"
)

// The order of the checks and their error codes are those of Kafka (ProduceRequest.validateRecords,
// UnifiedLog.analyzeAndValidateRecords, LogValidator).

// Batch is the batch of one partition of a request, and the result of its check.
type Batch struct {
	// Bytes is the batch to append, in the request's frame or a recompressed copy. Header is its header.
	Bytes  []byte
	Header batch.Header

	// Code is not 0 if the batch is refused. BadRecords then names at most BadRecordsMax records.
	Code       int16
	Message    string
	BadRecords []wire.RecordError
	// HeaderValid means that the header and the CRC have passed. An error of the transaction then comes before Code.
	HeaderValid bool

	done  bool
	index int // of the partition in the request
	topic *replica.Settings
	holds int // memory of the result, beside the frame
}

// BadRecordsMax limits the invalid records that a response lists.
const BadRecordsMax = 10_000

// begin makes the checks that need only the header.
func (b *Batch) begin(index int, raw []byte, t *replica.Settings) {
	*b = Batch{}
	b.Bytes, b.index, b.topic = raw, index, t
	if code, msg := Header(&b.Header, raw, t); code != errcode.None {
		b.refuse(code, msg)
	}
}

func (b *Batch) refuse(code int16, msg string) { b.Code, b.Message, b.done = code, msg, true }

// Header parses the header of raw into h, and makes the checks that come before that of the CRC.
func Header(h *batch.Header, raw []byte, t *replica.Settings) (code int16, msg string) {
	switch err := h.Parse(raw); {
	case err != nil:
		return headerError(raw, err)
	case h.Size() < len(raw):
		return errcode.InvalidRecord, "exactly one record batch per partition is accepted"
	case h.Size() > len(raw):
		return errcode.CorruptMessage, "the record batch is longer than its partition's bytes"
	case h.Size() > t.MaxMessageBytes:
		return errcode.MessageTooLarge, ""
	}
	return errcode.None, ""
}

func headerError(raw []byte, err error) (code int16, msg string) {
	switch {
	case len(raw) == 0:
		return errcode.InvalidRecord, "the request has no records for this partition"
	case errors.Is(err, batch.ErrMagic):
		return errcode.InvalidRecord, "only record batches of magic 2 are accepted"
	case (errors.Is(err, batch.ErrCount) || errors.Is(err, batch.ErrCodec)) && intact(raw):
		// The CRC is right, so the client sent it like this. CORRUPT_MESSAGE would make it send the same bytes again.
		return errcode.InvalidRecord, err.Error()
	}
	return errcode.CorruptMessage, err.Error()
}

// intact reports whether the CRC of a batch with an invalid header is right.
func intact(raw []byte) bool {
	const crc, covered = 17, 21
	return crc32.Checksum(raw[covered:], crc32.MakeTable(crc32.Castagnoli)) == binary.BigEndian.Uint32(raw[crc:])
}

// zstdSince is the first version of Produce that allows zstd.
const zstdSince = 7

// checkSent checks the CRC, and what only a producer's header must fulfil. It reports whether the records are to be read.
func (b *Batch) checkSent(s *Sender) bool {
	h := &b.Header
	if err := h.Verify(b.Bytes); err != nil {
		b.refuse(errcode.CorruptMessage, err.Error())
		return false
	}
	switch err := h.CheckProduced(); {
	case err != nil:
		b.refuse(errcode.InvalidRecord, err.Error())
	case h.Codec() == batch.Zstd && s.Version < zstdSince:
		b.refuse(errcode.UnsupportedCompressionType, fmt.Sprintf("zstd needs Produce version %d or later", zstdSince))
	case h.BaseOffset != 0:
		b.refuse(errcode.InvalidRecord, fmt.Sprintf("the base offset of a produced batch must be 0, not %d", h.BaseOffset))
	case b.topic.LogAppendTime && h.LogAppendTime():
		b.refuse(errcode.InvalidTimestamp, "producers may not set the timestamp type LogAppendTime")
		for i := range min(h.NumRecords, int32(s.BadRecordsLeft)) {
			b.name(i, b.Message)
		}
	default:
		if b.HeaderValid = true; h.IsTransactional() && !s.MayTransact {
			b.refuse(errcode.TransactionalIDAuthorizationFailed, "")
		}
	}
	return !b.done
}

// name adds an invalid record to the result.
func (b *Batch) name(index int32, msg string) {
	const entryBytes = 48
	b.BadRecords = append(b.BadRecords, wire.RecordError{Index: index, Message: msg})
	b.holds += entryBytes + len(msg)
}

// NeedsAppendTime reports whether the log must stamp the valid batch with the time of its append.
func (b *Batch) NeedsAppendTime() bool { return b.topic.LogAppendTime }

// reparse updates Header after a change of Bytes.
func (b *Batch) reparse() {
	if err := b.Header.Parse(b.Bytes); err != nil {
		panic("BUG: the broker broke a batch: " + err.Error())
	}
}
