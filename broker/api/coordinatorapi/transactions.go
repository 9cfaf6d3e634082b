package coordinatorapi

import (
	"context"
	"slices"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/txn"
	"millrace/broker/request/topicname"
	"millrace/internal/logging"
)

// transactions has the transaction coordinators: one for each partition of __transaction_state that this broker leads.
type transactions struct {
	*coordinators[*txn.Machine]
	badPatterns logging.Limiter
}

// transactionCoordinator coordinates the transactional ids of one partition.
type transactionCoordinator = partitionCoordinator[*txn.Machine]

func newTransactions(h *Handlers) *transactions {
	t := new(transactions)
	t.coordinators = newCoordinators(h, topicname.TransactionState, t.optionsOf)
	return t
}

func (t *transactions) optionsOf(c *transactionCoordinator) coordinator.Options[*txn.Machine] {
	h, p := t.h, c.part
	epoch, _ := p.LeaderEpoch()
	repaired := slices.Contains(h.repaired, p.Log())
	cfg := txn.Config{
		MaxTimeout: h.conf.TransactionMaxTimeout(), IDExpiration: h.conf.TransactionalIDExpiration(), ExpiryInterval: h.conf.TransactionalIDExpiryInterval(),
		CoordinatorEpoch: epoch, NewProducerID: func() (int64, bool) { return h.producerIDs.Spare() }, TrustsClock: h.storage.TrustsClock,
		FirstProducerID: func() int64 { return h.view.Image().Mirrors.FirstProducerID },
		Outdated:        func(recordEpoch int32) bool { return repaired && recordEpoch < epoch || p.LostSince(recordEpoch) },
		Partitions:      h.reservablePartitions, ReserveBytesMax: min(reserveBytesMax, h.storage.CommitBatchBytes()/2, int(p.Log().Config().SegmentBytes/2)),
	}
	return coordinator.Options[*txn.Machine]{
		New: func() *txn.Machine { return txn.NewMachine(cfg) }, Call: func(call any) { t.call(c, call) }, Code: groupCodeOf,
	}
}

// reserveBytesMax is enough for the record of a transaction over the largest topic.
const reserveBytesMax = 512 << 10

// reservablePartitions implements txn.Config.Partitions. Internal topics get only the markers that they need.
func (h *Handlers) reservablePartitions(topic string) int32 {
	if t := h.view.Image().Topic(topic); t != nil && !t.Internal {
		return int32(t.Partitions.Len())
	}
	return 0
}

// call handles the follow-up work of a coordinator's step after the step is committed. The Runner's lock is held.
func (t *transactions) call(c *transactionCoordinator, call any) {
	switch m := call.(type) {
	case *txn.Markers:
		t.h.workers.Await(func(ctx context.Context) { t.h.router.SendMarkers(ctx, c.Runner, m) })
	case *txn.TimedOut:
		t.h.log.Info("transaction aborted: it exceeded its producer's transaction.timeout.ms", "transactional_id", m.ID, "producer_id", m.ProducerID, "timeout", m.Timeout)
	case *txn.Outdated:
		t.h.log.Error("transaction aborted: the coordinator's log has lost records; its producer may have received another outcome",
			"transactional_id", m.ID, "producer_id", m.ProducerID, "partitions", len(m.Partitions))
	}
}
