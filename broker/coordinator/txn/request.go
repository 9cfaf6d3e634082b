package txn

import (
	"slices"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// endPatience is how long a request waits for the end of the previous transaction. A client that gets
// CONCURRENT_TRANSACTIONS sleeps for 20 to 100 ms, and most transactions are complete after a few.
const endPatience = 100 * time.Millisecond

// request is a request for one transactional id.
type request struct {
	id    string
	reply coordinator.Reply
	old   bool // the client does not support PRODUCER_FENCED
	until time.Time
	// run changes the state, sets the response and returns the error code. t is nil if the id does not exist.
	run func(t *transactional) int16
}

// serve runs a request now, or when the id's transaction has ended.
func (s *Machine) serve(q request) {
	q.until = s.now.Add(endPatience)
	if code := s.attempt(&q); code == errcode.ConcurrentTransactions {
		s.held = append(s.held, q)
	} else {
		s.answer(&q, code)
	}
}

func (s *Machine) attempt(q *request) int16 {
	if q.id == "" {
		return errcode.InvalidRequest
	}
	t := s.ids[q.id]
	if t != nil && t.stale {
		return errcode.CoordinatorLoadInProgress
	}
	if t != nil && t.state.ending() {
		return errcode.ConcurrentTransactions // checked before the producer's identity, because the client may send the next one already
	}
	return q.run(t)
}

func (s *Machine) answer(q *request, code int16) {
	if code == errcode.ProducerFenced && q.old {
		code = errcode.InvalidProducerEpoch
	}
	if code != errcode.None {
		q.reply.Fail(q.reply.Response, code)
	}
	s.fx.Replies = append(s.fx.Replies, q.reply)
}

// ended runs the requests that wait for the end of an id's transaction. If the first of them begins or ends another
// transaction, the others get CONCURRENT_TRANSACTIONS.
func (s *Machine) ended(id string) {
	var ready []request
	s.held = slices.DeleteFunc(s.held, func(q request) bool {
		if q.id == id {
			ready = append(ready, q)
		}
		return q.id == id
	})
	for i := range ready {
		s.answer(&ready[i], s.attempt(&ready[i]))
	}
}

// endWaits answers requests that have waited for endPatience.
func (s *Machine) endWaits() {
	n := 0
	for n < len(s.held) && !s.now.Before(s.held[n].until) {
		s.answer(&s.held[n], errcode.ConcurrentTransactions)
		n++
	}
	s.held = slices.Delete(s.held, 0, n)
}

// reply returns the coordinator.Reply for a request of a version.
func reply(token any, version int16, r kmsg.Response) coordinator.Reply {
	r.SetVersion(version)
	return coordinator.Reply{Token: token, Response: r, Fail: Fail}
}

// Fail sets an error code in a response, in place. Errors that the response already has remain.
func Fail(response kmsg.Response, code int16) {
	put := func(have *int16) {
		if *have == errcode.None {
			*have = code
		}
	}
	switch r := response.(type) {
	case *kmsg.InitProducerIDResponse:
		put(&r.ErrorCode)
		r.ProducerID, r.ProducerEpoch = noProducerID, noEpoch
	case *kmsg.AddPartitionsToTxnResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				put(&r.Topics[i].Partitions[j].ErrorCode)
			}
		}
	case *kmsg.AddOffsetsToTxnResponse:
		put(&r.ErrorCode)
	case *kmsg.EndTxnResponse:
		put(&r.ErrorCode)
		r.ProducerID, r.ProducerEpoch = noProducerID, noEpoch
	case *kmsg.DescribeTransactionsResponse:
		for i := range r.TransactionStates {
			put(&r.TransactionStates[i].ErrorCode)
		}
	case *kmsg.ListTransactionsResponse:
		put(&r.ErrorCode)
		r.TransactionStates = nil
	case *Answer:
		for i := range r.Codes {
			put(&r.Codes[i])
		}
	}
}
