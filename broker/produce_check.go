package broker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"millrace/broker/errcode"
	"millrace/broker/replica"
	"millrace/broker/wire"
	"millrace/engine/batch"
)

// The checks of a batch before it is appended. Their order and error codes are those of Kafka
// (ProduceRequest.validateRecords, UnifiedLog.analyzeAndValidateRecords, LogValidator).

// check validates the batch of the partition that was just read, and gives it the topic's codec and timestamp type. If ok
// is false the batch must not be appended now: it was rejected, or later calls ready when the partition should be tried
// again.
func (p *produceRequest) check(t *replica.Settings, r *wire.ProduceResult) (h batch.Header, later func(ready func()), ok bool) {
	h, code, msg := checkHeader(p.part.Records, t)
	if code == 0 && !p.look.summed {
		if later := p.sum(); later != nil {
			return h, later, false
		}
	}
	if code == 0 && !p.look.done {
		code, msg = p.checkSent(&h, t, r)
	}
	if code == 0 && !p.look.done {
		if later := p.lookInto(&h, t); later != nil {
			return h, later, false
		}
	}
	if code == 0 {
		code, msg = p.judge(r)
	}
	if code != 0 {
		p.reject(r, code, msg)
		return h, nil, false
	}
	if p.look.stamped || !t.LogAppendTime && p.look.newest == h.MaxTimestamp && !h.LogAppendTime() {
		return h, nil, true
	}
	if len(p.part.Records) > loopBytesMax {
		return h, p.worker(func(l *look) {
			p.stamp(t)
			l.stamped = true
		}), false
	}
	return p.stamp(t), nil, true
}

// loopBytesMax is the largest batch whose bytes the event loop reads itself, for the CRC and the records. That takes up to
// half a millisecond, during which the loop's other connections wait. A worker reads larger ones.
const loopBytesMax = 2 << 20

// sum checks the batch's CRC, once. For a large batch it returns later, which does that on a worker.
func (p *produceRequest) sum() (later func(ready func())) {
	if len(p.part.Records) > loopBytesMax {
		return p.worker(func(*look) { p.sumNow() })
	}
	p.sumNow()
	return nil
}

func (p *produceRequest) sumNow() {
	_, p.look.corrupt = batch.Validate(p.part.Records)
	p.look.summed = true
}

// stamp writes the topic's timestamp type, the max timestamp and a new CRC into the batch, and returns the new header.
func (p *produceRequest) stamp(t *replica.Settings) batch.Header {
	raw := p.part.Records
	if t.LogAppendTime {
		batch.SetLogAppendTime(raw, p.b.now().UnixMilli())
	} else {
		// sarama before 1.45.1 leaves out the max timestamp, and kafka-go's Conn writes that of the last record.
		batch.SetCreateTime(raw, p.look.newest)
	}
	h, err := batch.ParseHeader(raw)
	if err != nil {
		panic("BUG: stamping broke a batch: " + err.Error())
	}
	return h
}

// checkHeader makes the checks that come before that of the CRC.
func checkHeader(raw []byte, t *replica.Settings) (h batch.Header, code int16, msg string) {
	if len(raw) == 0 {
		return h, errcode.InvalidRecord, "the request has no records for this partition"
	}
	h, err := batch.ParseHeader(raw)
	switch {
	case errors.Is(err, batch.ErrMagic):
		return h, errcode.InvalidRecord, "only record batches of magic 2 are accepted"
	case (errors.Is(err, batch.ErrCount) || errors.Is(err, batch.ErrCodec)) && intact(raw):
		// The CRC is right, so the client sent it like this. CORRUPT_MESSAGE would make it send the same bytes again.
		return h, errcode.InvalidRecord, err.Error()
	case err != nil:
		return h, errcode.CorruptMessage, err.Error()
	case h.Size() < len(raw):
		return h, errcode.InvalidRecord, "exactly one record batch per partition is accepted"
	case h.Size() > len(raw):
		return h, errcode.CorruptMessage, "the record batch is longer than its partition's bytes"
	case h.Size() > t.MaxMessageBytes:
		return h, errcode.MessageTooLarge, ""
	}
	return h, 0, ""
}

// checkSent makes the checks that hold only for the header that the client sent, not after the broker has changed its
// codec or timestamp.
func (p *produceRequest) checkSent(h *batch.Header, t *replica.Settings, r *wire.ProduceResult) (code int16, msg string) {
	if p.look.corrupt != nil {
		return errcode.CorruptMessage, p.look.corrupt.Error()
	}
	if err := h.CheckProduced(); err != nil {
		return errcode.InvalidRecord, err.Error()
	}
	switch {
	case h.Codec() == batch.Zstd && p.version < zstdSince:
		return errcode.UnsupportedCompressionType, fmt.Sprintf("zstd needs Produce version %d or later", zstdSince)
	case h.BaseOffset != 0:
		return errcode.InvalidRecord, fmt.Sprintf("the base offset of a produced batch must be 0, not %d", h.BaseOffset)
	case t.LogAppendTime && h.LogAppendTime():
		msg = "producers may not set the timestamp type LogAppendTime"
		for i := range h.NumRecords {
			if !p.name(r, i, msg) {
				break
			}
		}
		return errcode.InvalidTimestamp, msg
	case h.IsTransactional():
		return p.checkTransaction(h)
	}
	return 0, ""
}

// zstdSince is the first version of Produce that allows zstd.
const zstdSince = 7

// intact reports whether the CRC of a batch with an invalid header is right.
func intact(raw []byte) bool {
	const crc, covered = 17, 21
	return len(raw) >= batch.HeaderSize && crc32.Checksum(raw[covered:], castagnoli) == binary.BigEndian.Uint32(raw[crc:])
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
