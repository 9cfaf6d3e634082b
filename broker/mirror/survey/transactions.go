package survey

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// applicationsMax bounds the problems about transactions.
const applicationsMax = 20

// findTransactions reports the transactional ids that have written to the topics. Those with the same topics share a problem.
func (s *surveyor) findTransactions(ctx context.Context) {
	written, err := s.transactionalWrites(ctx)
	if err != nil {
		s.unknown("which applications use transactions", err)
		return
	}
	ids := map[string][]string{} // by their topics
	for _, id := range slices.Sorted(maps.Keys(written)) {
		key := strings.Join(slices.Sorted(maps.Keys(written[id])), ",")
		ids[key] = append(ids[key], id)
	}
	for i, key := range slices.Sorted(maps.Keys(ids)) {
		if i == applicationsMax {
			s.report("millrace txn list shows all, with the source as --bootstrap-servers.", "%d more sets of topics are written in transactions.", len(ids)-i)
			break
		}
		s.report("Stop the application for the switch, and promote these topics together.", "%s writes in transactions to %s.", some(ids[key]), some(strings.Split(key, ",")))
	}
}

// transactionalWrites returns, for each transactional id, the topics whose partitions remember its producer id.
func (s *surveyor) transactionalWrites(ctx context.Context) (map[string]map[string]bool, error) {
	listed, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, s.source)
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil || len(listed.TransactionStates) == 0 || len(s.partitions) == 0 {
		return nil, err
	}
	names := map[int64]string{}
	for _, t := range listed.TransactionStates {
		names[t.ProducerID] = t.TransactionalID
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, partitions := range s.partitions {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := req.RequestWith(ctx, s.source)
	if err != nil {
		return nil, err
	}
	written := map[string]map[string]bool{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, producer := range p.ActiveProducers {
				if id, ok := names[producer.ProducerID]; ok {
					if written[id] == nil {
						written[id] = map[string]bool{}
					}
					written[id][t.Topic] = true
				}
			}
		}
	}
	return written, nil
}
