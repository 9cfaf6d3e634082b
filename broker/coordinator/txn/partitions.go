package txn

import (
	"slices"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AddPartitionsToTxn handles versions 0-3, with which clients of the older protocol add partitions before they write to
// them. The broker must have checked that all partitions exist.
func (s *Machine) AddPartitionsToTxn(now time.Time, token any, version int16, req *kmsg.AddPartitionsToTxnRequest) Effects {
	s.begin(now)
	var list []Partition
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			list = append(list, Partition{t.Topic, p})
		}
	}
	s.serve(request{
		id: req.TransactionalID, reply: reply(token, version, AddedPartitions(req)), old: version < 2,
		run: func(t *transactional) int16 {
			return s.enlist(t, identity{req.ProducerID, req.ProducerEpoch}, list, olderProtocol)
		},
	})
	return s.take()
}

// AddedPartitions returns the answer to a request without errors.
func AddedPartitions(req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	r := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, t := range req.Topics {
		rt := kmsg.NewAddPartitionsToTxnResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			rp.Partition = p
			rt.Partitions = append(rt.Partitions, rp)
		}
		r.Topics = append(r.Topics, rt)
	}
	return r
}

// AddOffsetsToTxn handles versions 0-4. offsets is the partition of __consumer_offsets that has the group's offsets.
func (s *Machine) AddOffsetsToTxn(now time.Time, token any, version int16, req *kmsg.AddOffsetsToTxnRequest, offsets Partition) Effects {
	s.begin(now)
	s.serve(request{
		id: req.TransactionalID, reply: reply(token, version, kmsg.NewPtrAddOffsetsToTxnResponse()), old: version < 2,
		run: func(t *transactional) int16 {
			return s.enlist(t, identity{req.ProducerID, req.ProducerEpoch}, []Partition{offsets}, olderProtocol)
		},
	})
	return s.take()
}

// Question is the request of the partitions' leader before it accepts the first batches of a transaction.
type Question struct {
	ID         string
	ProducerID int64
	Epoch      int16
	Add        bool // add the partitions to the transaction, as the newer protocol does
	Partitions []Partition
}

// Answer is the answer to a Question. It implements kmsg.Response only because coordinator.Runner needs that; it is never
// encoded with it.
type Answer struct {
	kmsg.Response
	Transaction         // the ongoing transaction; valid if a code is 0
	Codes       []int16 // one for each partition
}

// Ask handles a Question.
func (s *Machine) Ask(now time.Time, token any, q *Question) Effects {
	s.begin(now)
	r := &Answer{Codes: make([]int16, len(q.Partitions))}
	ask := request{id: q.ID}
	ask.reply.Token, ask.reply.Response, ask.reply.Fail = token, r, Fail
	producer := identity{q.ProducerID, q.Epoch}
	ask.run = func(t *transactional) int16 {
		code := t.is(producer)
		if q.Add {
			code = s.enlist(t, producer, q.Partitions, newerProtocol)
		}
		if code != errcode.None {
			return code
		}
		r.Transaction = t.transaction()
		for i, p := range q.Partitions {
			if t.state != Ongoing || !t.has(p) {
				r.Codes[i] = errcode.TransactionAbortable
			}
		}
		return errcode.None
	}
	s.serve(ask)
	return s.take()
}

// is returns an error code if a request's producer is not the current one of the id.
func (t *transactional) is(producer identity) int16 {
	switch {
	case t == nil || t.producerID != producer.producerID:
		return errcode.InvalidProducerIDMapping
	case t.epoch != producer.epoch || t.copied():
		return errcode.ProducerFenced
	}
	return errcode.None
}

// enlist adds partitions to an id's transaction. The first ones begin a new transaction.
func (s *Machine) enlist(t *transactional, producer identity, list []Partition, protocol int16) int16 {
	if code := t.is(producer); code != errcode.None {
		return code
	}
	running := t.state == Ongoing
	more := slices.DeleteFunc(slices.Clone(list), t.has)
	if running && (len(more) == 0 || protocol == t.protocol && t.reserved.add(more)) {
		return errcode.None
	}
	s.change(t)
	if !running {
		t.state = Ongoing
		t.startMs = max(s.now.UnixMilli(), t.startMs+1)
		t.deadline = s.now.Add(time.Duration(t.timeoutMs) * time.Millisecond)
	}
	t.partitions, t.protocol = union(t.allPartitions(), more), protocol
	s.writeOngoing(t)
	return errcode.None
}
