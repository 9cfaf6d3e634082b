package coordinatorapi

import (
	"context"
	"regexp"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/acl"
	"millrace/internal/pattern"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListTransactions handles versions 0-2 (1: filter by duration; 2: filter by a regular expression). The expression and the ACLs
// are applied after the coordinators have responded, because event loops wait for the coordinators' locks.
func (h *Handlers) ListTransactions(ctx context.Context, rc *request.Context, req *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse {
	resp := kmsg.NewPtrListTransactionsResponse()
	filter, unknown := txn.NewFilter(req)
	resp.UnknownStateFilters = unknown
	var ids *regexp.Regexp
	if text := req.TransactionalIDPattern; text != nil && *text != "" {
		var err error
		if ids, err = pattern.Compile(*text); err != nil {
			if h.txns.badPatterns.Allow(h.now()) { // the response has no message
				h.log.Warn("ListTransactions refused: its pattern is invalid", "error", err, "client", rc.ClientID, "host", rc.ClientHost)
			}
			resp.ErrorCode = errcode.InvalidRegularExpression
			return resp
		}
	}
	for _, part := range h.txns.list(ctx, filter) {
		if part.ErrorCode != errcode.None {
			resp.ErrorCode = part.ErrorCode
		}
		for _, t := range part.TransactionStates {
			if (ids == nil || ids.MatchString(t.TransactionalID)) && h.acls.Allowed(rc, acl.Describe, acl.TransactionalID, t.TransactionalID) {
				resp.TransactionStates = append(resp.TransactionStates, t)
			}
		}
	}
	return resp
}

// list returns the responses of all coordinators on this broker. Only handlers on a worker may call it.
func (t *transactions) list(ctx context.Context, filter *txn.Filter) (parts []*kmsg.ListTransactionsResponse) {
	here := t.all()
	responses := make(chan *kmsg.ListTransactionsResponse, len(here))
	var to coordinator.ReplyTo = func(r kmsg.Response) { responses <- r.(*kmsg.ListTransactionsResponse) }
	for _, c := range here {
		if code := c.Run(func(now time.Time, s *txn.Machine) txn.Effects { return s.ListTransactions(now, to, filter) }); code != errcode.None {
			responses <- &kmsg.ListTransactionsResponse{ErrorCode: code}
		}
	}
	t.h.workers.Waiting(ctx, func() {
		for range here {
			select {
			case r := <-responses:
				parts = append(parts, r)
			case <-ctx.Done():
				parts = append(parts, &kmsg.ListTransactionsResponse{ErrorCode: errcode.CoordinatorNotAvailable})
				return
			}
		}
	})
	return parts
}
