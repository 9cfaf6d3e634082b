package txn

import (
	"maps"
	"slices"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/internal/printable"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeTransactions handles version 0 for transactional ids of this Machine.
func (s *Machine) DescribeTransactions(now time.Time, token any, version int16, req *kmsg.DescribeTransactionsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range req.TransactionalIDs {
		r.TransactionStates = append(r.TransactionStates, s.describe(id))
	}
	s.fx.Replies = append(s.fx.Replies, reply(token, version, r))
	return s.take()
}

func (s *Machine) describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	r := kmsg.NewDescribeTransactionsResponseTransactionState()
	r.TransactionalID = id
	t := s.ids[id]
	if t == nil {
		t = s.ids[printable.Original(id, maps.Keys(s.ids))]
	}
	switch {
	case id == "":
		r.ErrorCode = errcode.InvalidRequest
		return r
	case t == nil:
		r.ErrorCode = errcode.TransactionalIDNotFound
		return r
	}
	r.State, r.TimeoutMillis, r.StartTimestamp = t.state.String(), t.timeoutMs, t.startMs
	r.ProducerID, r.ProducerEpoch = t.producerID, t.epoch
	for _, p := range t.allPartitions() {
		if n := len(r.Topics); n == 0 || r.Topics[n-1].Topic != p.Topic {
			rt := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
			rt.Topic = p.Topic
			r.Topics = append(r.Topics, rt)
		}
		rt := &r.Topics[len(r.Topics)-1]
		rt.Partitions = append(rt.Partitions, p.Partition)
	}
	return r
}

// Filter has the filters of a ListTransactions request, except for its regular expression.
type Filter struct {
	producers map[int64]struct{} // empty means all
	states    [len(stateNames)]bool
	olderMs   int64 // negative means all
}

// NewFilter returns the filter of a request, and the names of states in it that do not exist.
func NewFilter(req *kmsg.ListTransactionsRequest) (f *Filter, unknownStates []string) {
	f = &Filter{producers: map[int64]struct{}{}, olderMs: req.DurationFilterMillis}
	for _, id := range req.ProducerIDFilters {
		f.producers[id] = struct{}{}
	}
	for i := range f.states {
		f.states[i] = len(req.StateFilters) == 0
	}
	for _, name := range req.StateFilters {
		if i := slices.Index(stateNames[:], name); i >= 0 {
			f.states[i] = true
		} else {
			unknownStates = append(unknownStates, name)
		}
	}
	return f, unknownStates
}

// passes reports whether the filter selects an id. As in Kafka, the filter by duration looks at the start of the last
// transaction in any state, and passes an id without one.
func (f *Filter) passes(t *transactional, now time.Time) bool {
	_, named := f.producers[t.producerID]
	return (named || len(f.producers) == 0) && f.states[t.state] && (f.olderMs < 0 || now.UnixMilli()-t.startMs > f.olderMs)
}

// ListTransactions replies with the transactional ids of this Machine that pass a filter.
func (s *Machine) ListTransactions(now time.Time, token any, f *Filter) Effects {
	s.begin(now)
	r := kmsg.NewPtrListTransactionsResponse()
	for id, t := range s.ids {
		if f.passes(t, now) {
			rt := kmsg.NewListTransactionsResponseTransactionState()
			rt.TransactionalID, rt.ProducerID, rt.TransactionState = id, t.producerID, t.state.String()
			r.TransactionStates = append(r.TransactionStates, rt)
		}
	}
	s.fx.Replies = append(s.fx.Replies, reply(token, 0, r))
	return s.take()
}

// EachOpen calls visit with each transaction whose markers are not all written.
func (s *Machine) EachOpen(visit func(id string, producerID int64, start time.Time)) {
	for id, t := range s.ids {
		if t.state == Ongoing || t.state.ending() {
			visit(id, t.producerID, time.UnixMilli(t.startMs))
		}
	}
}
