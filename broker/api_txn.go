package broker

import (
	"context"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/txn"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Requests of transactional producers to their coordinator. Package txn has the versions and semantics. The handlers here
// check first that partitions exist, and the client's rights.

// inTransactions is one step of the coordinator's state machine. It answers with to.
type inTransactions func(now time.Time, s *txn.Machine, to answerTo) txn.Effects

// onTransactionalID runs f on the coordinator of a transactional id. If this broker does not coordinate it, respond gets
// refusal with an error code.
func (b *Broker) onTransactionalID(id string, refusal kmsg.Response, respond answerTo, f inTransactions) {
	refuse := func(code int16) {
		txn.Fail(refusal, code)
		respond(refusal)
	}
	b.txns.at(id, refuse, func(now time.Time, s *txn.Machine) txn.Effects { return f(now, s, respond) })
}

// addOffsetsToTxn adds the partition of __consumer_offsets that has the group's offsets. The group need not exist.
func (b *Broker) addOffsetsToTxn(ctx context.Context, rc *requestContext, req *kmsg.AddOffsetsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddOffsetsToTxnResponse()
	if b.meta.Image().Topic(offsetsTopic) == nil && b.createOffsetsTopic(ctx) != nil {
		resp.ErrorCode = errcode.CoordinatorNotAvailable
		return resp
	}
	offsets := txnPartition{Topic: offsetsTopic, Partition: b.groups.partitionFor(req.Group)}
	return b.awaitAnswer(ctx, resp, func(respond answerTo) {
		b.onTransactionalID(req.TransactionalID, resp, respond, func(now time.Time, s *txn.Machine, to answerTo) txn.Effects {
			return s.AddOffsetsToTxn(now, to, rc.Version, req, offsets)
		})
	})
}

// awaitAnswer calls ask and waits for its answer, so only handlers on a worker may use it. If the broker shuts down
// first, it returns late with an error.
func (b *Broker) awaitAnswer(ctx context.Context, late kmsg.Response, ask func(respond answerTo)) (resp kmsg.Response) {
	answer := make(chan kmsg.Response, 1)
	ask(func(r kmsg.Response) { answer <- r })
	b.workers.Waiting(ctx, func() {
		select {
		case resp = <-answer:
		case <-ctx.Done():
			txn.Fail(late, errcode.CoordinatorNotAvailable)
			resp = late
		}
	})
	return resp
}

func (b *Broker) endTxn(rc *requestContext, c *call, req *kmsg.EndTxnRequest) {
	resp := kmsg.NewPtrEndTxnResponse()
	b.onTransactionalID(req.TransactionalID, resp, c.respond, func(now time.Time, s *txn.Machine, to answerTo) txn.Effects {
		return s.EndTxn(now, to, rc.Version, req)
	})
}

// describeTransactions asks the coordinator of each id.
func (b *Broker) describeTransactions(rc *requestContext, c *call, req *kmsg.DescribeTransactionsRequest) {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	all := newMerger(len(req.TransactionalIDs), func() { c.respond(resp) })
	for _, id := range req.TransactionalIDs {
		refusal := kmsg.NewPtrDescribeTransactionsResponse()
		one := kmsg.NewDescribeTransactionsResponseTransactionState()
		one.TransactionalID = id
		refusal.TransactionStates = append(refusal.TransactionStates, one)
		add := func(r kmsg.Response) {
			all.part(func() {
				for _, t := range r.(*kmsg.DescribeTransactionsResponse).TransactionStates {
					t.Topics = b.describedTopics(rc, t.Topics)
					resp.TransactionStates = append(resp.TransactionStates, t)
				}
			})
		}
		if !b.may(rc, toDescribe, aTransaction, id) {
			txn.Fail(refusal, errcode.TransactionalIDAuthorizationFailed)
			add(refusal)
			continue
		}
		b.onTransactionalID(id, refusal, add, func(now time.Time, s *txn.Machine, to answerTo) txn.Effects {
			return s.DescribeTransactions(now, to, rc.Version, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
		})
	}
}

// describedTopics removes the topics that the client may not describe.
func (b *Broker) describedTopics(rc *requestContext, list []kmsg.DescribeTransactionsResponseTransactionStateTopic) (seen []kmsg.DescribeTransactionsResponseTransactionStateTopic) {
	for _, t := range list {
		if b.may(rc, toDescribe, aTopic, t.Topic) {
			seen = append(seen, t)
		}
	}
	return seen
}
