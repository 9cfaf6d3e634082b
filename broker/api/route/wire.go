package route

import (
	"errors"

	"millrace/broker/coordinator/share/delivery"
	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/wire"
	"millrace/engine/producer"
)

// The first byte of a message is its kind.
const (
	peerQuestion      byte = 1 // txn.Question; the answer is a Confirmation
	peerMarker        byte = 2 // a marker and the partition for it; the answer is an error code (int16)
	peerShareState    byte = 3 // delivery.Question; the answer is a delivery.Answer
	peerHighWatermark byte = 4 // a topic and a partition; the answer is an offset (int64), -1 if the broker does not lead it
)

var errPeerMalformed = errors.New("malformed message of another broker about a transaction or share group")

// Serve handles a message that another broker has passed to Node.Ask. It does not block. done gets the response.
func (rt *Router) Serve(question []byte, done func([]byte)) {
	r := wire.NewReader(question)
	switch kind := byte(r.Int8()); kind {
	case peerQuestion:
		if q, err := decodeQuestion(&r); err == nil {
			rt.answerTransaction(q, func(a Confirmation) { done(appendAnswer(nil, &a)) })
			return
		}
	case peerMarker:
		if m, p, err := decodeMarker(&r); err == nil {
			rt.WriteMarker(p, m, func(code int16) { done(wire.AppendInt16(nil, code)) })
			return
		}
	case peerShareState:
		if q, err := decodeShareQuestion(&r); err == nil {
			rt.answerShareState(q, func(a delivery.Answer) { done(appendShareAnswer(nil, &a)) })
			return
		}
	case peerHighWatermark:
		topic, _ := r.String(true)
		if partition := r.Int32(); peerErr(&r) == nil {
			done(wire.AppendInt64(nil, rt.highWatermarkHere(string(topic), partition)))
			return
		}
	}
	done(nil) // an empty answer is an error for the sender
}

func appendQuestion(b []byte, q *txn.Question) []byte {
	b = wire.AppendString(append(b, peerQuestion), true, q.ID)
	b = wire.AppendInt16(wire.AppendInt64(b, q.ProducerID), q.Epoch)
	b = appendBool(b, q.Add)
	b = wire.AppendCount(b, true, len(q.Partitions))
	for _, p := range q.Partitions {
		b = wire.AppendInt32(wire.AppendString(b, true, p.Topic), p.Partition)
	}
	return b
}

func decodeQuestion(r *wire.Reader) (*txn.Question, error) {
	id, _ := r.String(true)
	q := &txn.Question{ID: string(id), ProducerID: r.Int64(), Epoch: r.Int16(), Add: r.Int8() != 0}
	for range r.Count(true, 5) {
		topic, _ := r.String(true)
		q.Partitions = append(q.Partitions, txn.Partition{Topic: string(topic), Partition: r.Int32()})
	}
	return q, peerErr(r)
}

func appendAnswer(b []byte, a *Confirmation) []byte {
	b = appendTransaction(b, a.Transaction)
	for _, code := range a.Codes {
		b = wire.AppendInt16(b, code)
	}
	return b
}

func decodeAnswer(body []byte, partitions int) (Confirmation, error) {
	r := wire.NewReader(body)
	a := Confirmation{Transaction: readTransaction(&r), Codes: make([]int16, partitions)}
	for i := range a.Codes {
		a.Codes[i] = r.Int16()
	}
	return a, peerErr(&r)
}

func appendMarker(b []byte, m *producer.Marker, p txn.Partition) []byte {
	b = appendTransaction(append(b, peerMarker), m.Transaction)
	b = appendBool(wire.AppendInt16(b, m.MarkerEpoch), m.Commit)
	b = wire.AppendInt32(b, m.CoordinatorEpoch)
	return wire.AppendInt32(wire.AppendString(b, true, p.Topic), p.Partition)
}

func decodeMarker(r *wire.Reader) (m producer.Marker, p txn.Partition, err error) {
	m = producer.Marker{Transaction: readTransaction(r), MarkerEpoch: r.Int16(), Commit: r.Int8() != 0, CoordinatorEpoch: r.Int32()}
	topic, _ := r.String(true)
	p = txn.Partition{Topic: string(topic), Partition: r.Int32()}
	return m, p, peerErr(r)
}

func appendTransaction(b []byte, t producer.Transaction) []byte {
	return wire.AppendInt64(wire.AppendInt16(wire.AppendInt64(b, t.ProducerID), t.Epoch), t.Start)
}

func readTransaction(r *wire.Reader) producer.Transaction {
	return producer.Transaction{ProducerID: r.Int64(), Epoch: r.Int16(), Start: r.Int64()}
}

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

func peerErr(r *wire.Reader) error {
	if r.Err() != nil || r.Left() > 0 {
		return errPeerMalformed
	}
	return nil
}
