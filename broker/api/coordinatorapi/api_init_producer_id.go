package coordinatorapi

import (
	"context"
	"sync/atomic"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// InitProducerID handles versions 0-5. The transaction coordinator (package txn) answers producers with a transactional id.
func (h *Handlers) InitProducerID(ctx context.Context, rc *request.Context, req *kmsg.InitProducerIDRequest) kmsg.Response {
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if req.TransactionalID != nil {
		return h.initTransactional(ctx, rc, req, resp)
	}
	// A producer without a transactional id always gets a new id, even if the request has its old one (KIP-360), as in Kafka.
	id, err := h.producerIDs.Take(ctx)
	if err != nil {
		resp.ErrorCode = errcode.CoordinatorLoadInProgress // as in Kafka: the client retries, and does not look for a coordinator
		return resp
	}
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return resp
}

func (h *Handlers) initTransactional(ctx context.Context, rc *request.Context, req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) kmsg.Response {
	id := *req.TransactionalID
	switch {
	case id == "":
		resp.ErrorCode = errcode.InvalidRequest
	case !h.view.TransactionsOn():
		resp.ErrorCode = errcode.UnsupportedVersion
	}
	if resp.ErrorCode != errcode.None {
		return resp
	}
	loaded := false
	var aborted atomic.Pointer[txn.Aborted]
	ask := func() *kmsg.InitProducerIDResponse {
		refusal := *resp
		return h.awaitAnswer(ctx, &refusal, func(respond coordinator.ReplyTo) {
			h.onTransactionalID(id, &refusal, respond, func(now time.Time, s *txn.Machine, to coordinator.ReplyTo) txn.Effects {
				loaded = true
				return s.InitProducerIDNoting(now, to, rc.Version, req, func(a txn.Aborted) { aborted.Store(&a) })
			})
		}).(*kmsg.InitProducerIDResponse)
	}
	answer := ask()
	// A loaded coordinator gives this error if it needs a new producer id and there is none, because it must not block. Only such
	// requests wait. If one for a known producer waited, it could fence the producer's next process, which has begun meanwhile.
	if loaded && answer.ErrorCode == errcode.CoordinatorLoadInProgress && h.producerIDs.Fill(ctx) == nil {
		answer = ask()
	}
	if a := aborted.Load(); a != nil {
		certain := answer.ErrorCode == errcode.None || answer.ErrorCode == errcode.ConcurrentTransactions
		h.workers.Waiting(ctx, func() { h.admin.RecordAbort(rc, id, a.ProducerID, a.Epoch, certain) })
	}
	return answer
}
