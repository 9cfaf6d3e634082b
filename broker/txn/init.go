package txn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// InitProducerID handles versions 0-5 of requests with a transactional id. An ongoing transaction of the id is aborted.
//
//	3  the client may send its current producer id and epoch, to continue after an error (KIP-360)
//	4  PRODUCER_FENCED
func (s *Shard) InitProducerID(now time.Time, token any, version int16, req *kmsg.InitProducerIDRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrInitProducerIDResponse()
	q := request{id: *req.TransactionalID, reply: reply(token, version, r), old: version < 4}
	named := identity{req.ProducerID, req.ProducerEpoch}
	if code := s.checkInit(q.id, named, req.TransactionTimeoutMillis); code != errNone {
		s.answer(&q, code)
		return s.take()
	}
	q.run = func(t *transactional) int16 {
		var code int16
		switch {
		case t == nil:
			t, code = s.create(q.id)
		case t.state == Ongoing:
			return s.fenceOut(t, named)
		case named != noIdentity && named == t.last: // a repeated request: the answer was lost
			r.ProducerID, r.ProducerEpoch = t.producerID, t.epoch
			return errNone
		case named != noIdentity && named != t.identity():
			return errProducerFenced
		default:
			code = s.renew(t, named)
		}
		if code != errNone {
			return code
		}
		t.timeoutMs = req.TransactionTimeoutMillis
		s.write(t)
		r.ProducerID, r.ProducerEpoch = t.producerID, t.epoch
		return errNone
	}
	s.serve(q)
	return s.take()
}

func (s *Shard) checkInit(id string, named identity, timeoutMs int32) int16 {
	switch {
	case id == "", len(id) > idBytesMax, (named.producerID == noProducerID) != (named.epoch == noEpoch):
		return errInvalidRequest
	case timeoutMs <= 0, time.Duration(timeoutMs)*time.Millisecond > s.cfg.MaxTimeout:
		return errInvalidTransactionTimeout
	}
	return errNone
}

// create adds a transactional id with a new producer.
func (s *Shard) create(id string) (*transactional, int16) {
	producerID, ok := s.cfg.NewProducerID()
	if !ok {
		return nil, errCoordinatorLoadInProgress // retriable
	}
	t := s.add(id)
	t.producerID = producerID
	return t, errNone
}

// renew prepares an id for its next producer, or for the same one with a new epoch.
func (s *Shard) renew(t *transactional, named identity) int16 {
	next := identity{t.producerID, t.epoch + 1}
	if t.epoch >= lastEpoch {
		id, ok := s.cfg.NewProducerID()
		if !ok {
			return errCoordinatorLoadInProgress
		}
		next = identity{id, 0}
	}
	s.change(t)
	if next.producerID != t.producerID {
		t.previousID = t.producerID
	}
	t.last = named
	t.producerID, t.epoch, t.state, t.startMs, t.partitions = next.producerID, next.epoch, Empty, noStart, nil
	return errNone
}

// fenceOut aborts the ongoing transaction of an id when a producer initializes the id again. The client must retry.
func (s *Shard) fenceOut(t *transactional, named identity) int16 {
	if named != noIdentity && named != t.identity() {
		return errProducerFenced
	}
	s.change(t)
	if !s.prepare(t, false, newerProtocol) {
		return errCoordinatorLoadInProgress
	}
	t.last = named
	return errConcurrentTransactions
}
