package produce

import (
	"millrace/broker/api/check"
	"millrace/broker/monitor/producers"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/engine/batch"
)

// checked returns the header of the batch of result i, which is then in p.part.Records as it is to be stored. If h is nil,
// the batch was rejected, or it waits for a checker.
func (p *produceRequest) checked(i int, t *replica.Settings) (h *batch.Header, waits bool) {
	b := p.job.Batch(i, p.part.Records, t)
	if b == nil {
		return nil, true
	}
	r := &p.results[i]
	if b.HeaderValid && b.Header.IsTransactional() {
		if code, msg := p.checkTransaction(&b.Header); code != errcode.None {
			p.reject(r, code, msg)
			return nil, false
		}
	}
	if b.Code != errcode.None {
		left := &p.job.Sender.BadRecordsLeft
		r.RecordErrors = append(r.RecordErrors, b.BadRecords[:min(len(b.BadRecords), *left)]...)
		*left -= len(r.RecordErrors)
		p.reject(r, b.Code, b.Message)
		return nil, false
	}
	p.part.Records, p.stamps = b.Bytes, b.NeedsAppendTime()
	return &b.Header, false
}

// sender describes a request that has just arrived.
func (p *produceRequest) sender() check.Sender {
	return check.Sender{
		Version: p.version, ArrivalMillis: p.h.clock.Now().UnixMilli(), FrameBytes: len(p.frame.Data), Payer: p.payer, BadRecordsLeft: check.BadRecordsMax,
		MayTransact: p.transactionalID != "" && p.conn.MayTransact(p.transactionalID),
	}
}

// writableAhead calls visit for the partitions that Append has not read yet, if this broker has them and the client may write
// to them. result is the index that their result will have.
func (p *produceRequest) writableAhead(visit func(result int, t *replica.Topic, part *replica.Partition, records []byte)) {
	writable := func(t *replica.Topic) *replica.Topic {
		if t == nil || t.Internal || p.refuse != errcode.None || !p.conn.MayWrite(t) {
			return nil
		}
		return t
	}
	var t *replica.Topic
	if len(p.topics) > 0 {
		t = writable(p.topics[len(p.topics)-1].parts)
	}
	var next wire.ProducePartition
	rest := p.reader // a copy, so that p.reader keeps its position
	for result := len(p.results); result < PartitionsMax && rest.Next(&next); result++ {
		if next.FirstPart {
			t = writable(p.topicOf(&next))
		}
		if t == nil {
			continue
		}
		if part := t.Partition(next.Partition); part != nil {
			visit(result, t, part, next.Records)
		}
	}
}

// Collect implements check.Request. The batches of a topic that is being mirrored are checked by its source.
func (p *produceRequest) Collect() {
	p.writableAhead(func(result int, t *replica.Topic, _ *replica.Partition, records []byte) {
		if settings := t.Settings(); !settings.Mirror.Copying {
			p.job.Add(result, records, settings)
		}
	})
}

// AwaitsCheckers implements check.Request.
func (p *produceRequest) AwaitsCheckers() { p.trace.Pause(producers.Checking) }

// Checked implements check.Request.
func (p *produceRequest) Checked() { p.resume() }
