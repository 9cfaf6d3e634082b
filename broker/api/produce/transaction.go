package produce

import (
	"millrace/broker/api/route"
	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/engine/batch"
	"millrace/engine/producer"
)

// Transactional batches. A partition accepts the first batch of a transaction only if the transaction's coordinator
// confirms that the partition is part of it, or adds the partition. A request asks the coordinator once for all its
// partitions, and is parked meanwhile. Later batches of the transaction are appended like any others.

// admittedPartition is the coordinator's answer for one partition of a request.
type admittedPartition struct {
	result int // index of the partition's result
	code   int16
	producer.Admission
}

// checkTransaction checks the header of a transactional batch, and the client's right to use the transactional id.
func (p *produceRequest) checkTransaction(h *batch.Header) (code int16, msg string) {
	switch {
	case !p.h.env.TransactionsOn():
		if p.h.env.MayBeBehind() {
			return errcode.NotEnoughReplicas, "" // retriable: the cluster's level may have been raised, and this broker's metadata may be old
		}
		return errcode.InvalidTxnState, "the cluster's metadata level does not support transactions; to raise it, run: millrace cluster finalize"
	case p.transactionalID == "" || !p.conn.CheckTransact(p.transactionalID):
		return errcode.TransactionalIDAuthorizationFailed, ""
	case p.producer != batch.NoProducerID && p.producer != h.ProducerID:
		return errcode.InvalidProducerIDMapping, "all transactional batches of a request must have the same producer id"
	}
	p.producer = h.ProducerID
	return errcode.None, ""
}

// admit returns the coordinator's answer for the partition with the given result index, nil if the batch does not begin a
// transaction. If there is no answer yet, later asks the coordinator.
func (p *produceRequest) admit(result int, part *replica.Partition, h *batch.Header) (a *producer.Admission, code int16, later func(ready func())) {
	for len(p.admitted) > 0 && p.admitted[0].result < result {
		p.admitted = p.admitted[1:]
	}
	switch {
	case len(p.admitted) > 0 && p.admitted[0].result == result:
		known := &p.admitted[0]
		return &known.Admission, route.ProduceCode(known.code, p.version), nil
	case part.Log().NeedsAdmission(*h):
		return nil, errcode.None, p.askCoordinator(result, part, h)
	}
	return nil, errcode.None, nil
}

// askCoordinator asks about a partition and the later ones of the request whose batches begin the same transaction.
func (p *produceRequest) askCoordinator(result int, part *replica.Partition, h *batch.Header) (later func(ready func())) {
	q := txn.Question{ID: p.transactionalID, ProducerID: h.ProducerID, Epoch: h.ProducerEpoch, Add: p.version >= route.NewerProduce}
	admitted := p.admitted[:0]
	ask := func(result int, part *replica.Partition) {
		epoch, _ := part.LeaderEpoch() // read before the coordinator is asked, so that an epoch change since then makes the admission void
		q.Partitions = append(q.Partitions, txn.Partition{Topic: part.Topic, Partition: part.Index})
		admitted = append(admitted, admittedPartition{result: result, Admission: producer.Admission{
			Transaction: producer.Transaction{ProducerID: h.ProducerID, Epoch: h.ProducerEpoch}, LeaderEpoch: epoch, RaisesEpoch: q.Add,
		}})
	}
	ask(result, part)
	p.writableAhead(func(result int, _ *replica.Topic, part *replica.Partition, records []byte) {
		other, err := batch.ParseHeader(records)
		if err == nil && other.ProducerID == h.ProducerID && other.ProducerEpoch == h.ProducerEpoch && part.Log().NeedsAdmission(other) {
			ask(result, part)
		}
	})
	p.admitted = admitted
	return func(ready func()) {
		p.h.env.AskTransaction(q, func(a route.Confirmation) {
			for i := range admitted {
				admitted[i].code, admitted[i].Start = a.Codes[i], a.Transaction.Start
			}
			ready()
		})
	}
}
