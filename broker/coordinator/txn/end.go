package txn

import (
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// newerEndTxn is the first version of EndTxn whose answer has the producer id and epoch for the next transaction
// (KIP-890).
const newerEndTxn = 5

// EndTxn handles versions 0-5.
//
//	2  PRODUCER_FENCED
//	5  the newer protocol
func (s *Machine) EndTxn(now time.Time, token any, version int16, req *kmsg.EndTxnRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrEndTxnResponse()
	r.ProducerID, r.ProducerEpoch = noProducerID, noEpoch
	from := identity{req.ProducerID, req.ProducerEpoch}
	q := request{id: req.TransactionalID, reply: reply(token, version, r), old: version < 2}
	q.run = func(t *transactional) int16 {
		if t == nil {
			return errcode.InvalidProducerIDMapping
		}
		if t.copied() {
			r.ProducerID, r.ProducerEpoch = from.producerID, from.epoch
			return t.endCopied(from, req.Commit)
		}
		if version < newerEndTxn {
			return s.endOlder(t, from, req.Commit)
		}
		code := s.endNewer(t, from, req.Commit)
		next := t.following()
		r.ProducerID, r.ProducerEpoch = next.producerID, next.epoch
		return code
	}
	s.serve(q)
	return s.take()
}

// endOlder ends a transaction of the older protocol, in which a repeated request cannot be distinguished from the next
// one. It can if the newer protocol ended the transaction: when Flink starts again, it repeats the commits of its last
// checkpoint by the older one. Kafka answers PRODUCER_FENCED, and Flink reports that data was probably lost.
func (s *Machine) endOlder(t *transactional, from identity, commit bool) int16 {
	if commit && t.state == CompleteCommit && t.repeats(from) {
		return errcode.None
	}
	if code := t.is(from); code != errcode.None {
		return code
	}
	switch {
	case t.state == Ongoing:
		s.change(t)
		s.prepare(t, commit, olderProtocol)
		return errcode.None
	case t.state == completed(commit):
		return errcode.None
	}
	return errcode.InvalidTxnState
}

// endNewer ends a transaction of the newer protocol, in which a repeated request has the identity before the current one.
func (s *Machine) endNewer(t *transactional, from identity, commit bool) int16 {
	if t.repeats(from) {
		switch {
		case t.state == completed(commit):
			return errcode.None
		case t.state == CompleteCommit:
			return errcode.InvalidTxnState
		}
		return errcode.ProducerFenced // the coordinator has aborted the transaction, or another producer uses the id
	}
	if code := t.is(from); code != errcode.None {
		return code
	}
	switch {
	case t.state != Ongoing && commit:
		return errcode.InvalidTxnState
	case t.state != Ongoing:
		return s.abortEmpty(t)
	}
	s.change(t)
	if !s.prepare(t, commit, newerProtocol) {
		return errcode.CoordinatorLoadInProgress
	}
	t.last = from
	return errcode.None
}

// repeats reports whether a client sends the identity that it had before its last transaction ended. In the older
// protocol the end does not raise the epoch. There the epoch before the current one belongs to a fenced producer, which
// must not get the current one.
func (t *transactional) repeats(from identity) bool {
	if t.protocol < newerProtocol {
		return false
	}
	if t.epoch == 0 {
		return from == identity{t.previousID, lastEpoch}
	}
	return from == identity{t.producerID, t.epoch - 1}
}

func completed(commit bool) State {
	if commit {
		return CompleteCommit
	}
	return CompleteAbort
}

// abortEmpty ends a transaction without partitions. It needs no markers, only a record with the new epoch.
func (s *Machine) abortEmpty(t *transactional) int16 {
	next, nextID := t.epoch+1, t.producerID
	if t.epoch >= lastEpoch {
		id, ok := s.cfg.NewProducerID()
		if !ok {
			return errcode.CoordinatorLoadInProgress
		}
		next, nextID = 0, id
	}
	s.change(t)
	t.last = t.identity()
	if nextID != t.producerID {
		t.previousID = t.producerID
	}
	t.producerID, t.epoch, t.state, t.startMs, t.protocol = nextID, next, CompleteAbort, noStart, newerProtocol
	s.write(t)
	return errcode.None
}

// prepare sets the outcome of an ongoing transaction. With the newer protocol it raises the epoch first. After the last
// epoch it takes a new producer id; it returns false if none is available. change must have been called.
func (s *Machine) prepare(t *transactional, commit bool, protocol int16) bool {
	if protocol >= newerProtocol {
		if t.epoch >= lastEpoch {
			id, ok := s.cfg.NewProducerID()
			if !ok {
				return false
			}
			t.nextID = id
		}
		t.epoch = min(t.epoch, lastEpoch) + 1
	}
	s.decide(t, commit, protocol)
	return true
}

func (s *Machine) decide(t *transactional, commit bool, protocol int16) {
	t.state, t.protocol = PrepareAbort, protocol
	if commit {
		t.state = PrepareCommit
	}
	t.deadline, t.partitions, t.reserved = time.Time{}, t.allPartitions(), reservation{}
	t.awaitMarkers()
	s.write(t)
	s.sendMarkers(t)
}

// complete ends a transaction whose markers are all written.
func (s *Machine) complete(t *transactional) {
	s.change(t)
	t.state = completed(t.state == PrepareCommit)
	if t.nextID != noProducerID {
		t.previousID, t.producerID, t.epoch, t.nextID = t.producerID, t.nextID, 0, noProducerID
	}
	if t.outdated {
		t.epoch, t.last, t.outdated = fencedEpoch, noIdentity, false
	}
	t.partitions, t.marked, t.unmarked, t.unsent, t.sendAt = nil, nil, 0, nil, time.Time{}
	s.write(t)
	s.ended(t.id)
}

// fence fences the producer of an id whose record may be outdated, because the partitions may have seen newer epochs. A
// transaction with a recorded outcome keeps it.
func (s *Machine) fence(t *transactional) {
	s.change(t)
	t.stale, t.last = false, noIdentity
	switch {
	case t.epoch == fencedEpoch && !t.state.ending() && t.state != Ongoing:
		s.track(t)
	case t.state.ending():
		t.outdated = true
	case t.state == Ongoing:
		t.epoch = fencedEpoch // higher than any epoch that a partition may have seen
		s.decide(t, false, newerProtocol)
		s.fx.Calls = append(s.fx.Calls, &Outdated{ID: t.id, Transaction: t.transaction(), Partitions: t.partitions})
	default:
		t.epoch = fencedEpoch
		s.write(t)
	}
}

// Outdated is a call that reports an aborted transaction whose coordinator's log has lost records. Its client may have
// received another outcome.
type Outdated struct {
	ID string
	Transaction
	Partitions []Partition
}
