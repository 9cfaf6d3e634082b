package broker

import (
	"time"

	"millrace/broker/errcode"
	"millrace/broker/group"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// newerTxnCommit is the first version of TxnOffsetCommit that also adds the group's partition to the transaction.
	newerTxnCommit = 5
	// abortableTxnCommit is the first version whose clients support TRANSACTION_ABORTABLE.
	abortableTxnCommit = 4
)

// txnOffsetCommit commits offsets in a transaction. First the transaction coordinator must confirm the transaction. Then
// the group's state machine checks member and generation in the same step that writes the offsets.
func (b *Broker) txnOffsetCommit(rc *requestContext, c *call, req *kmsg.TxnOffsetCommitRequest) {
	refused := b.takeUncommittable(rc, req)
	respond := func(r kmsg.Response) {
		resp := r.(*kmsg.TxnOffsetCommitResponse)
		resp.Topics = append(resp.Topics, refused...)
		c.respond(resp)
	}
	if len(req.Topics) == 0 {
		respond(kmsg.NewPtrTxnOffsetCommitResponse())
		return
	}
	refuse := func(code int16) { respond(txnCommitAnswer(req, code)) }
	b.groups.find(req.Group, refuse, func(s *groupCoordinator) {
		b.askTransaction(txnQuestion{
			ID: req.TransactionalID, ProducerID: req.ProducerID, Epoch: req.ProducerEpoch, Add: rc.Version >= newerTxnCommit,
			Partitions: []txnPartition{{Topic: offsetsTopic, Partition: b.groups.partitionFor(req.Group)}},
		}, func(a txnAnswer) {
			if a.Codes[0] != errcode.None {
				refuse(txnCommitCode(a.Codes[0], rc.Version))
				return
			}
			token := &groupCall{call: c, finish: respond}
			// Only s knows whether the transaction has ended since the question. Another coordinator, or this broker after it has
			// lost and regained the partition, would take offsets behind the marker, which nothing would ever end.
			code := s.Run(func(now time.Time, m *group.Machine) group.Effects {
				return m.TxnOffsetCommit(now, token, rc.Version, req, group.Transaction(a.Transaction))
			})
			if code != errcode.None {
				refuse(code)
			}
		})
	})
}

// takeUncommittable removes partitions from a request that do not exist or that the client may not read. It returns the
// answers for them.
func (b *Broker) takeUncommittable(rc *requestContext, req *kmsg.TxnOffsetCommitRequest) (refused []kmsg.TxnOffsetCommitResponseTopic) {
	kept := req.Topics[:0]
	for _, t := range req.Topics {
		code, topic := errcode.UnknownTopicOrPartition, b.partitions.Topic(t.Topic)
		if !b.may(rc, toRead, aTopic, t.Topic) {
			code, topic = errcode.TopicAuthorizationFailed, nil
		}
		bad := kmsg.NewTxnOffsetCommitResponseTopic()
		bad.Topic = t.Topic
		partitions := t.Partitions[:0]
		for _, p := range t.Partitions {
			if topic != nil && p.Partition >= 0 && int(p.Partition) < len(topic.Partitions()) {
				partitions = append(partitions, p)
				continue
			}
			rp := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, code
			bad.Partitions = append(bad.Partitions, rp)
		}
		if t.Partitions = partitions; len(partitions) > 0 {
			kept = append(kept, t)
		}
		if len(bad.Partitions) > 0 {
			refused = append(refused, bad)
		}
	}
	req.Topics = kept
	return refused
}

// txnCommitAnswer returns an answer with the same error code for all partitions of a request.
func txnCommitAnswer(req *kmsg.TxnOffsetCommitRequest, code int16) *kmsg.TxnOffsetCommitResponse {
	r := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range req.Topics {
		rt := kmsg.NewTxnOffsetCommitResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, code
			rt.Partitions = append(rt.Partitions, rp)
		}
		r.Topics = append(r.Topics, rt)
	}
	return r
}

// txnCommitCode converts an error code of the transaction coordinator for the answer to TxnOffsetCommit. The client would
// take errors about a coordinator for those of the group coordinator, and look for another one.
func txnCommitCode(code, version int16) int16 {
	switch code {
	case errcode.CoordinatorLoadInProgress, errcode.CoordinatorNotAvailable, errcode.NotCoordinator:
		if version < 2 {
			return errcode.CoordinatorNotAvailable
		}
		return errcode.CoordinatorLoadInProgress
	case errcode.ProducerFenced:
		return errcode.InvalidProducerEpoch
	case errcode.TransactionAbortable:
		if version < abortableTxnCommit {
			return errcode.InvalidTxnState
		}
	}
	return code
}
