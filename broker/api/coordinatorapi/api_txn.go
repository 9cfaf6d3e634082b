package coordinatorapi

import (
	"context"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/request/topicname"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Requests of transactional producers to their coordinator. Package txn has the versions and semantics. The handlers here
// check first that partitions exist, and the client's rights.

// inTransactions is one step of the coordinator's state machine. It answers with to.
type inTransactions func(now time.Time, s *txn.Machine, to coordinator.ReplyTo) txn.Effects

// onTransactionalID runs f on the coordinator of a transactional id. If this broker does not coordinate it, respond gets
// refusal with an error code.
func (h *Handlers) onTransactionalID(id string, refusal kmsg.Response, respond coordinator.ReplyTo, f inTransactions) {
	refuse := func(code int16) {
		txn.Fail(refusal, code)
		respond(refusal)
	}
	h.txns.at(id, refuse, func(now time.Time, s *txn.Machine) txn.Effects { return f(now, s, respond) })
}

// AddOffsetsToTxn adds the partition of __consumer_offsets that has the group's offsets. The group need not exist.
func (h *Handlers) AddOffsetsToTxn(ctx context.Context, rc *request.Context, req *kmsg.AddOffsetsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddOffsetsToTxnResponse()
	if h.view.Image().Topic(topicname.Offsets) == nil && h.admin.CreateOffsetsTopic(ctx) != nil {
		resp.ErrorCode = errcode.CoordinatorNotAvailable
		return resp
	}
	offsets := txn.Partition{Topic: topicname.Offsets, Partition: h.groups.partitionFor(req.Group)}
	return h.awaitAnswer(ctx, resp, func(respond coordinator.ReplyTo) {
		h.onTransactionalID(req.TransactionalID, resp, respond, func(now time.Time, s *txn.Machine, to coordinator.ReplyTo) txn.Effects {
			return s.AddOffsetsToTxn(now, to, rc.Version, req, offsets)
		})
	})
}

// awaitAnswer calls ask and waits for its answer, so only handlers on a worker may use it. If the broker shuts down
// first, it returns late with an error.
func (h *Handlers) awaitAnswer(ctx context.Context, late kmsg.Response, ask func(respond coordinator.ReplyTo)) (resp kmsg.Response) {
	answer := make(chan kmsg.Response, 1)
	ask(func(r kmsg.Response) { answer <- r })
	h.workers.Waiting(ctx, func() {
		select {
		case resp = <-answer:
		case <-ctx.Done():
			txn.Fail(late, errcode.CoordinatorNotAvailable)
			resp = late
		}
	})
	return resp
}

// EndTxn commits or aborts a transaction.
func (h *Handlers) EndTxn(rc *request.Context, c request.Responder, req *kmsg.EndTxnRequest) {
	resp := kmsg.NewPtrEndTxnResponse()
	h.onTransactionalID(req.TransactionalID, resp, c.Respond, func(now time.Time, s *txn.Machine, to coordinator.ReplyTo) txn.Effects {
		return s.EndTxn(now, to, rc.Version, req)
	})
}

// DescribeTransactions asks the coordinator of each id.
func (h *Handlers) DescribeTransactions(rc *request.Context, c request.Responder, req *kmsg.DescribeTransactionsRequest) {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	all := request.NewMerger(len(req.TransactionalIDs), func() { c.Respond(resp) })
	for _, id := range req.TransactionalIDs {
		refusal := kmsg.NewPtrDescribeTransactionsResponse()
		one := kmsg.NewDescribeTransactionsResponseTransactionState()
		one.TransactionalID = id
		refusal.TransactionStates = append(refusal.TransactionStates, one)
		add := func(r kmsg.Response) {
			all.Part(func() {
				for _, t := range r.(*kmsg.DescribeTransactionsResponse).TransactionStates {
					t.Topics = h.describedTopics(rc, t.Topics)
					resp.TransactionStates = append(resp.TransactionStates, t)
				}
			})
		}
		if !h.acls.Authorize(rc, acl.Describe, acl.TransactionalID, id) {
			txn.Fail(refusal, errcode.TransactionalIDAuthorizationFailed)
			add(refusal)
			continue
		}
		h.onTransactionalID(id, refusal, add, func(now time.Time, s *txn.Machine, to coordinator.ReplyTo) txn.Effects {
			return s.DescribeTransactions(now, to, rc.Version, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
		})
	}
}

// describedTopics removes the topics that the client may not describe. The client has not asked for them, so that is no denial.
func (h *Handlers) describedTopics(rc *request.Context, list []kmsg.DescribeTransactionsResponseTransactionStateTopic) (seen []kmsg.DescribeTransactionsResponseTransactionStateTopic) {
	for _, t := range list {
		if h.acls.Allowed(rc, acl.Describe, acl.Topic, t.Topic) {
			seen = append(seen, t)
		}
	}
	return seen
}
