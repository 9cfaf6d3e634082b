package txn

import (
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// InitProducerID handles versions 0-5 of requests with a transactional id. An ongoing transaction of the id is aborted.
//
//	3  the client may send its current producer id and epoch, to continue after an error (KIP-360)
//	4  PRODUCER_FENCED
func (s *Machine) InitProducerID(now time.Time, token any, version int16, req *kmsg.InitProducerIDRequest) Effects {
	return s.InitProducerIDNoting(now, token, version, req, func(Aborted) {})
}

// Aborted is an ongoing transaction that an InitProducerID request has aborted.
type Aborted struct {
	ProducerID int64
	Epoch      int16
}

// InitProducerIDNoting is InitProducerID, and calls note if the request aborts a transaction. That may happen in a later call
// of the machine, but always before the reply. The abort has taken effect if the reply has no error or CONCURRENT_TRANSACTIONS.
func (s *Machine) InitProducerIDNoting(now time.Time, token any, version int16, req *kmsg.InitProducerIDRequest, note func(Aborted)) Effects {
	s.begin(now)
	r := kmsg.NewPtrInitProducerIDResponse()
	q := request{id: *req.TransactionalID, reply: reply(token, version, r), old: version < 4}
	named := identity{req.ProducerID, req.ProducerEpoch}
	if code := s.checkInit(q.id, named, req.TransactionTimeoutMillis); code != errcode.None {
		s.answer(&q, code)
		return s.take()
	}
	q.run = func(t *transactional) int16 {
		var code int16
		switch {
		case t == nil:
			t, code = s.create(q.id)
		case t.state == Ongoing:
			ongoing := Aborted{t.producerID, t.epoch}
			if code = s.fenceOut(t, named); code == errcode.ConcurrentTransactions {
				note(ongoing)
			}
			return code
		case named != noIdentity && named == t.last: // a repeated request: the answer was lost
			r.ProducerID, r.ProducerEpoch = t.producerID, t.epoch
			return errcode.None
		case named != noIdentity && named != t.identity():
			return errcode.ProducerFenced
		default:
			code = s.renew(t, named)
		}
		if code != errcode.None {
			return code
		}
		t.timeoutMs = req.TransactionTimeoutMillis
		s.write(t)
		r.ProducerID, r.ProducerEpoch = t.producerID, t.epoch
		return errcode.None
	}
	s.serve(q)
	return s.take()
}

func (s *Machine) checkInit(id string, named identity, timeoutMs int32) int16 {
	switch {
	case id == "", len(id) > idBytesMax, (named.producerID == noProducerID) != (named.epoch == noEpoch):
		return errcode.InvalidRequest
	case timeoutMs <= 0, time.Duration(timeoutMs)*time.Millisecond > s.cfg.MaxTimeout:
		return errcode.InvalidTransactionTimeout
	}
	return errcode.None
}

// create adds a transactional id with a new producer.
func (s *Machine) create(id string) (*transactional, int16) {
	producerID, ok := s.cfg.NewProducerID()
	if !ok {
		return nil, errcode.CoordinatorLoadInProgress // retriable
	}
	t := s.add(id)
	t.producerID = producerID
	return t, errcode.None
}

// renew prepares an id for its next producer, or for the same one with a new epoch.
func (s *Machine) renew(t *transactional, named identity) int16 {
	next := identity{t.producerID, t.epoch + 1}
	if t.epoch >= lastEpoch || s.retired(t.producerID) {
		id, ok := s.cfg.NewProducerID()
		if !ok {
			return errcode.CoordinatorLoadInProgress
		}
		next = identity{id, 0}
	}
	s.change(t)
	if next.producerID != t.producerID {
		t.previousID = t.producerID
	}
	t.last = named
	t.producerID, t.epoch, t.state, t.startMs, t.partitions = next.producerID, next.epoch, Empty, noStart, nil
	return errcode.None
}

// fenceOut aborts the ongoing transaction of an id when a producer initializes the id again. The client must retry.
func (s *Machine) fenceOut(t *transactional, named identity) int16 {
	if named != noIdentity && named != t.identity() {
		return errcode.ProducerFenced
	}
	s.change(t)
	if !s.prepare(t, false, newerProtocol) {
		return errcode.CoordinatorLoadInProgress
	}
	t.last = named
	return errcode.ConcurrentTransactions
}
