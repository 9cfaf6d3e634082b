package produce

import (
	"errors"

	"millrace/broker/api/check"
	"millrace/broker/api/inflight"
	"millrace/broker/mirror"
	"millrace/broker/mirror/copier"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/engine/batch"
)

// toMirrored handles the batch of result i for a topic that a mirror has created. It returns false if the batch is to be appended
// as usual, because the topic is switched.
func (p *produceRequest) toMirrored(part *replica.Partition, t *replica.Settings, i int) (later func(ready func()), handled bool) {
	r := &p.results[i]
	var h batch.Header
	code, msg := check.Header(&h, p.part.Records, t)
	switch {
	case code == errcode.None && t.Mirror.RefusesProducer(h.ProducerID):
		p.reject(r, mirror.OldProducer.Code, mirror.OldProducer.Message)
		return nil, true
	case !t.Mirror.Copying:
		return nil, false
	case code != errcode.None:
		p.reject(r, code, msg)
		return nil, true
	}
	if err := part.CheckLeads(); err != nil {
		if errors.Is(err, replica.ErrNotLeader) {
			later = p.catchUp(&p.topics[len(p.topics)-1], r.Partition)
		}
		if later == nil {
			p.rejectAppend(r, err)
		}
		return later, true
	}
	if p.client.refused.Any() && p.rejectOvertaking(part, &h, r) {
		return nil, true
	}
	f := &forwarded{p: p, result: i, header: h, key: p.refusalKey(r.Partition, h.ProducerID)}
	conn := p.conn
	p.h.env.Forward(part, h, p.part.Records, func(o copier.Outcome) { f.outcome = o; conn.Post(f) })
	p.pending.Add(1)
	p.client.line.Block() // a later batch must not overtake this one if the source refuses it
	return nil, true
}

// forwarded is a batch that has gone to a mirror's source. Its connection is paused until the outcome is known.
type forwarded struct {
	p       *produceRequest
	result  int
	header  batch.Header
	key     inflight.Key
	outcome copier.Outcome
}

// Run implements netpoll.Task. It enters the outcome on the connection's loop.
func (f *forwarded) Run() {
	p, c, o := f.p, f.p.client, f.outcome
	if (o.Retries() || o.Code == errcode.OutOfOrderSequenceNumber || o.Code == errcode.MessageTooLarge) && f.header.HasProducer() {
		o.Code = c.refused.After(f.key, &f.header, o.Code, nil, p.h.clock.Now())
	}
	if r := &p.results[f.result]; o.Code == errcode.None {
		r.BaseOffset, r.LogAppendMillis = o.BaseOffset, o.AppendTime
	} else {
		r.ErrorCode, r.ErrorMessage, p.failed = o.Code, o.Message, true
	}
	if p.pending.Add(-1) == 0 {
		p.finish()
	}
	c.line.Unblock()
}
