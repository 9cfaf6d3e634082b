package produce

import (
	"errors"
	"fmt"

	"millrace/broker/api/route"
	"millrace/broker/monitor/producers"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/producer"
)

// enter adds a result for the partition that was just read, and its topic if it is the first one there.
func (p *produceRequest) enter() {
	if p.part.FirstPart {
		t := produceTopic{id: p.part.TopicID, first: len(p.results), parts: p.topicOf(&p.part)}
		if t.parts != nil {
			t.name = t.parts.Name
		} else {
			t.name = string(p.part.Topic)
		}
		p.topics = append(p.topics, t)
	}
	p.mu.Lock()
	p.results = append(p.results, wire.ProduceResult{
		Partition: p.part.Partition, BaseOffset: -1, LogAppendMillis: -1, LogStartOffset: -1, LeaderID: -1,
	})
	p.mu.Unlock()
}

// topicOf returns the topic of a partition of the request, nil if this broker has no replica of it.
func (p *produceRequest) topicOf(part *wire.ProducePartition) *replica.Topic {
	if p.version >= 13 {
		return p.h.partitions.TopicByID(part.TopicID)
	}
	return p.h.partitions.TopicByName(part.Topic)
}

// appendPart appends or rejects one partition's batch. If it returns false, it must be called again when the request is resumed.
func (p *produceRequest) appendPart() (done bool) {
	staged := p.staged
	if p.staged = nil; staged != nil && staged.err == nil {
		defer staged.release()
	}
	i := len(p.results) - 1
	r := &p.results[i]
	at := &p.topics[len(p.topics)-1]
	part, later := p.findPart(at, r)
	if part == nil {
		return p.settled(later)
	}
	t := at.parts.Settings()
	if t.Mirror.Ever && staged == nil {
		if later, handled := p.toMirrored(part, t, i); handled {
			return p.settled(later)
		}
	}
	var h *batch.Header
	switch {
	case staged == nil:
		var waits bool
		if h, waits = p.checked(i, t); h == nil {
			return !waits
		}
	case staged.err != nil:
		p.rejectAppend(r, staged.err)
		return true
	default:
		h = &staged.h
	}
	if p.client.refused.Any() && p.rejectOvertaking(part, h, r) {
		return true
	}
	var admission *producer.Admission
	if h.IsTransactional() {
		var code int16
		if admission, code, later = p.admit(i, part, h); later != nil {
			return p.settled(later)
		}
		if code != errcode.None {
			p.reject(r, code, "")
			return true
		}
	}
	if staged == nil && !p.hasTurn(part.Log()) {
		return false
	}
	if staged == nil && part.Log().IsLarge(p.part.Records) {
		if p.h.env.Level() < replica.WALFeaturesLevel {
			p.reject(r, errcode.MessageTooLarge, fmt.Sprintf("batches above %d bytes need metadata level %d; when all nodes run this version, run: millrace cluster finalize",
				p.h.commitBatchBytes, replica.WALFeaturesLevel))
			return true
		}
		return p.settled(p.stage(part.Log(), *h))
	}
	return p.settled(p.append(part, i, h, admission))
}

// findPart returns the partition of a result if the client may write to it. Otherwise it rejects the batch, or returns later
// if newer metadata may help.
func (p *produceRequest) findPart(at *produceTopic, r *wire.ProduceResult) (part *replica.Partition, later func(ready func())) {
	if p.refuse != 0 {
		p.reject(r, p.refuse, "")
		return nil, nil
	}
	t := at.parts
	if at.write == request.PermissionUnknown {
		at.write = p.conn.CheckWrite(t, at.name, p.version >= 13)
	}
	if at.write == request.PermissionDenied {
		p.reject(r, errcode.TopicAuthorizationFailed, "")
		return nil, nil
	}
	if t != nil {
		part = t.Partition(r.Partition)
	}
	if part == nil {
		if later := p.catchUp(at, r.Partition); later != nil {
			return nil, later
		}
		p.reject(r, p.h.env.Absent(at.name, at.id, p.version >= 13, r.Partition), "")
		return nil, nil
	}
	if t.Internal {
		p.reject(r, errcode.InvalidTopicException, "clients may not write to an internal topic")
		return nil, nil
	}
	return part, nil
}

// append appends the checked batch of result i, which is the newest one. If it has to wait, it returns later.
func (p *produceRequest) append(part *replica.Partition, i int, h *batch.Header, admission *producer.Admission) (later func(ready func())) {
	var waiter replica.AckWaiter
	if p.acks != 0 {
		waiter = p
		p.pending.Add(1)
	}
	driver := p.conn.Appends(part.Log())
	var now int64
	if p.stamps {
		now = p.h.clock.Now().UnixMilli()
	}
	res, acked, err := part.Append(engine.AppendRequest{Batch: p.part.Records, Header: *h, Admission: admission, NoKick: true, Now: now}, p.wait, waiter, driver<<resultBits|i)
	if waiter != nil && (acked || err != nil) {
		p.pending.Add(-1)
	}
	r := &p.results[i]
	switch {
	case err == nil:
		r.BaseOffset, r.LogStartOffset = res.BaseOffset, res.LogStart
		if p.stamps {
			r.LogAppendMillis = res.AppendTime // for a duplicate, the time of the original
		}
		return nil
	case errors.Is(err, engine.ErrBusy):
		p.trace.Pause(producers.Stalled)
		return part.Log().OnRoom
	case errors.Is(err, engine.ErrTooManyProducers):
		p.conn.LogRefusedProducer(p.frame.Data, part.Topic)
	case errors.Is(err, replica.ErrNotLeader):
		if p.conn.Refer(part.Topic, part.Index) {
			break // also with acks=0, which gets no response
		}
		if later := p.catchUp(&p.topics[len(p.topics)-1], r.Partition); later != nil {
			return later
		}
	}
	p.rejectAppend(r, err)
	return nil
}

// catchUp returns nil if the refusal of the partition is final. If newer metadata may make this broker its leader, later
// waits until the partitions have applied it.
func (p *produceRequest) catchUp(t *produceTopic, index int32) (later func(ready func())) {
	wait := p.h.env.CatchUp(&p.lag, t.name, t.id, index)
	if wait == nil {
		return nil
	}
	return func(ready func()) {
		wait(func() {
			if t.parts == nil {
				t.parts = p.h.partitions.Find(t.name, t.id)
			}
			ready()
		})
	}
}

// stagedBatch is the result of staging a large batch that has been checked.
type stagedBatch struct {
	h       batch.Header
	release func()
	err     error
}

// stage makes the engine copy a large batch before the append. This waits for other large batches and takes tens of
// milliseconds, so a goroutine does it, and the loop's other connections are served meanwhile.
func (p *produceRequest) stage(l *engine.Log, h batch.Header) (later func(ready func())) {
	p.trace.Pause(producers.Stalled)
	return func(ready func()) {
		p.h.env.GoStage(func() {
			release, err := l.Stage(p.part.Records)
			p.staged = &stagedBatch{h, release, err}
			ready()
		})
	}
}

// rejectAppend enters the reason why a valid batch could not be appended.
func (p *produceRequest) rejectAppend(r *wire.ProduceResult, err error) {
	msg := ""
	switch { // these error codes have other causes too
	case errors.Is(err, engine.ErrDiskFull):
		msg = "the broker's disk is full"
	case errors.Is(err, engine.ErrTooManyProducers):
		msg = "the broker has no memory for more producers of this topic; reuse producers, or raise millrace.producer.memory.bytes"
	}
	code := appendCode(err)
	if code == errcode.TransactionAbortable && p.version < route.AbortableProduce {
		code = errcode.NotEnoughReplicas // retriable: the client tries again until the older transaction has ended
	}
	p.reject(r, code, msg)
}

func (p *produceRequest) reject(r *wire.ProduceResult, code int16, msg string) {
	r.ErrorCode, r.ErrorMessage = code, msg
	p.failed = true
	p.noteRefusal(r)
}
