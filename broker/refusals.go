package broker

import (
	"maps"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/replica"
	"millrace/engine/batch"
)

// An idempotent producer sends several batches without waiting for the answers. If one of them gets a retriable error, the
// later ones must be refused too. A log that has state of the producer detects the gap in the sequence numbers. Without
// state it accepts any first sequence number, as Kafka does. It would then accept a later batch, and refuse the earlier one
// for good when it is sent again. So the session keeps the sequence number that must come next.

const (
	// refusalMemory is how long a refusal is kept. It must exceed the age of batches that the client sent before it got the
	// error.
	refusalMemory = 30 * time.Second
	refusalsMax   = 1000 // for one connection; further ones are not kept
)

// refusals has the refused batches of one connection. Only the connection's event loop may use it.
type refusals map[refusedPartition]refusedBatch

type refusedPartition struct {
	topic    string // empty if the request's version has ids instead
	id       [16]byte
	index    int32
	producer int64
}

type refusedBatch struct {
	epoch    int16
	sequence int32
	until    time.Time
}

func (p *produceRequest) refusedPartition(index int32, producer int64) refusedPartition {
	t := &p.topics[len(p.topics)-1]
	if p.version >= 13 {
		return refusedPartition{id: t.id, index: index, producer: producer}
	}
	return refusedPartition{topic: t.name, index: index, producer: producer}
}

// noteRefusal records a refused batch if the error is retriable.
func (p *produceRequest) noteRefusal(index int32, code int16) {
	switch code {
	case errcode.NotLeaderOrFollower, errcode.UnknownTopicOrPartition, errcode.UnknownTopicID, errcode.NotEnoughReplicas, errcode.KafkaStorageError, errcode.ConcurrentTransactions:
	default:
		return
	}
	h, err := batch.ParseHeader(p.part.Records)
	if err != nil || !h.HasProducer() {
		return
	}
	p.s.noteRefusal(p.refusedPartition(index, h.ProducerID), &h, p.b.now())
}

func (s *session) noteRefusal(key refusedPartition, h *batch.Header, now time.Time) {
	all := s.refused
	next := refusedBatch{h.ProducerEpoch, h.BaseSequence, now.Add(refusalMemory)}
	if first, ok := all[key]; ok && first.epoch == next.epoch && now.Before(first.until) {
		next.sequence = first.sequence // keep the earliest refused batch: the producer will resume there
	}
	if len(all) >= refusalsMax {
		maps.DeleteFunc(all, func(_ refusedPartition, r refusedBatch) bool { return !now.Before(r.until) })
		if len(all) >= refusalsMax {
			return
		}
	}
	if all == nil {
		all = refusals{}
		s.refused = all
	}
	all[key] = next
}

// overtakes reports whether the log would accept a batch as the first one of its producer although an earlier one was
// refused. When the refused batch itself is sent again, overtakes removes the refusal.
func (p *produceRequest) overtakes(part *replica.Partition, h *batch.Header) bool {
	if !h.HasProducer() {
		return false
	}
	key := p.refusedPartition(part.Index, h.ProducerID)
	r, ok := p.s.refused[key]
	if !ok {
		return false
	}
	if r.epoch == h.ProducerEpoch && r.sequence != h.BaseSequence && p.b.now().Before(r.until) && !part.Log().KnowsProducer(h.ProducerID) {
		return true
	}
	delete(p.s.refused, key)
	return false
}
