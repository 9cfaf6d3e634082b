package txn

import (
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeTransactions handles version 0 for transactional ids of this Shard.
func (s *Shard) DescribeTransactions(now time.Time, token any, version int16, req *kmsg.DescribeTransactionsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range req.TransactionalIDs {
		r.TransactionStates = append(r.TransactionStates, s.describe(id))
	}
	s.fx.Replies = append(s.fx.Replies, reply(token, version, r))
	return s.take()
}

func (s *Shard) describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	r := kmsg.NewDescribeTransactionsResponseTransactionState()
	r.TransactionalID = id
	t := s.ids[id]
	switch {
	case id == "":
		r.ErrorCode = errInvalidRequest
		return r
	case t == nil:
		r.ErrorCode = errTransactionalIDNotFound
		return r
	}
	r.State, r.TimeoutMillis, r.StartTimestamp = t.state.String(), t.timeoutMs, t.startMs
	r.ProducerID, r.ProducerEpoch = t.producerID, t.epoch
	for _, p := range t.partitions {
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

// ListTransactions handles versions 0-2.
//
//	1  filter by duration
//	2  filter by a regular expression for transactional ids
func (s *Shard) ListTransactions(now time.Time, token any, version int16, req *kmsg.ListTransactionsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrListTransactionsResponse()
	for _, name := range req.StateFilters {
		if !slices.Contains(stateNames[:], name) {
			r.UnknownStateFilters = append(r.UnknownStateFilters, name)
		}
	}
	var pattern *regexp.Regexp
	if p := req.TransactionalIDPattern; p != nil && *p != "" {
		var err error
		if pattern, err = regexp.Compile(`\A(?:` + *p + `)\z`); err != nil {
			r.ErrorCode = errInvalidRegularExpression
		}
	}
	if r.ErrorCode == errNone {
		for id, t := range s.ids {
			if (pattern == nil || pattern.MatchString(id)) && s.listed(t, req) {
				rt := kmsg.NewListTransactionsResponseTransactionState()
				rt.TransactionalID, rt.ProducerID, rt.TransactionState = id, t.producerID, t.state.String()
				r.TransactionStates = append(r.TransactionStates, rt)
			}
		}
	}
	s.fx.Replies = append(s.fx.Replies, reply(token, version, r))
	return s.take()
}

// listed applies the filters of a request. As in Kafka, the one by duration looks at the start of the last transaction in
// any state, and passes an id without one.
func (s *Shard) listed(t *transactional, req *kmsg.ListTransactionsRequest) bool {
	switch {
	case len(req.ProducerIDFilters) > 0 && !slices.Contains(req.ProducerIDFilters, t.producerID):
		return false
	case len(req.StateFilters) > 0 && !slices.Contains(req.StateFilters, t.state.String()):
		return false
	case req.DurationFilterMillis >= 0 && s.now.UnixMilli()-t.startMs <= req.DurationFilterMillis:
		return false
	}
	return true
}
