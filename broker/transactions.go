package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/errcode"
	"millrace/broker/logging"
	"millrace/broker/peercall"
	"millrace/broker/replica"
	"millrace/broker/txn"
	"millrace/engine/producer"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactions has the transaction coordinators: one for each partition of __transaction_state that this broker leads.
type transactions struct {
	*coordinators[*txn.Machine]
	peers       *peercall.Caller
	badPatterns logging.Limiter
}

// transactionCoordinator coordinates the transactional ids of one partition.
type transactionCoordinator = partitionCoordinator[*txn.Machine]

func newTransactions(b *Broker) *transactions {
	t := &transactions{peers: peercall.New(peercall.Options{Call: b.callPeer, Go: b.workers.Await})}
	t.coordinators = newCoordinators(b, transactionStateTopic, t.optionsOf)
	b.servePeers()
	return t
}

// transactionsOn reports whether the finalized metadata level supports transactions.
func (b *Broker) transactionsOn() bool { return b.meta.Image().Level >= raft.TransactionsLevel }

func (t *transactions) optionsOf(c *transactionCoordinator) coordinator.Options[*txn.Machine] {
	b, p := t.b, c.part
	epoch, _ := p.LeaderEpoch()
	repaired := b.repairedLog(p)
	cfg := txn.Config{
		MaxTimeout: b.conf.TransactionMaxTimeout(), IDExpiration: b.conf.TransactionalIDExpiration(), ExpiryInterval: b.conf.TransactionalIDExpiryInterval(),
		CoordinatorEpoch: epoch, NewProducerID: func() (int64, bool) { return b.producerIDs.spare(b) }, TrustsClock: b.engine.TrustsClock,
		Outdated:   func(recordEpoch int32) bool { return repaired && recordEpoch < epoch || p.LostSince(recordEpoch) },
		Partitions: b.reservablePartitions, ReserveBytesMax: min(reserveBytesMax, b.engine.CommitBatchBytes()/2, int(p.Log().Config().SegmentBytes/2)),
	}
	return coordinator.Options[*txn.Machine]{
		New: func() *txn.Machine { return txn.NewMachine(cfg) }, Call: func(call any) { t.call(c, call) }, Code: groupCodeOf,
	}
}

// reserveBytesMax is enough for the record of a transaction over the largest topic.
const reserveBytesMax = 512 << 10

// reservablePartitions implements txn.Config.Partitions. Internal topics get only the markers that they need.
func (b *Broker) reservablePartitions(topic string) int32 {
	if t := b.meta.Image().Topic(topic); t != nil && !t.Internal {
		return int32(t.Partitions.Len())
	}
	return 0
}

// repairedLog reports whether recovery found damage in a partition's log at the start of this process, so that newer
// records may be missing. In a cluster such a log is filled up by a leader, or its loss is part of the metadata; see
// replica.Partition.LostSince.
func (b *Broker) repairedLog(p *replica.Partition) bool {
	return !b.member.MayBeBehind() && slices.Contains(b.engine.Recovery().Repaired, p.Log())
}

// call handles the follow-up work of a coordinator's step after the step is committed. The Runner's lock is held.
func (t *transactions) call(c *transactionCoordinator, call any) {
	switch m := call.(type) {
	case *txn.Markers:
		t.b.workers.Await(func(ctx context.Context) { t.sendMarkers(ctx, c, m) })
	case *txn.TimedOut:
		t.b.log.Info("transaction aborted: it exceeded its producer's transaction.timeout.ms", "transactional_id", m.ID, "producer_id", m.ProducerID, "timeout", m.Timeout)
	case *txn.Outdated:
		t.b.log.Error("transaction aborted: the coordinator's log has lost records; its producer may have received another outcome",
			"transactional_id", m.ID, "producer_id", m.ProducerID, "partitions", len(m.Partitions))
	}
}

// The request of a partition's leader to the transaction coordinator before the first batch of a transaction, and the
// answer.
type (
	txnQuestion  = txn.Question
	txnPartition = txn.Partition
	txnAnswer    struct {
		Transaction producer.Transaction // valid if a code is 0
		Codes       []int16              // one for each partition, in order
	}
)

// askTransaction asks the coordinator of a transactional id, on this or another broker, whether partitions belong to the
// producer's ongoing transaction. If q.Add is set the coordinator adds them. askTransaction does not block; done is
// called once, on any goroutine.
func (b *Broker) askTransaction(q txnQuestion, done func(txnAnswer)) {
	refuse := func(code int16) { done(txnAnswer{Codes: sameCodes(code, len(q.Partitions))}) }
	leader := b.leaderOf(transactionStateTopic, b.txns.partitionFor(q.ID))
	switch {
	case leader == raft.NoLeader:
		refuse(errcode.CoordinatorNotAvailable)
	case leader == b.nodeID:
		b.answerTransaction(&q, done)
	default:
		b.txns.peers.Ask(leader, appendQuestion(nil, &q), func(body []byte, err error) {
			a, malformed := decodeAnswer(body, len(q.Partitions))
			if err = errors.Join(err, malformed); err != nil {
				b.log.Debug("transaction coordinator did not answer", "broker", leader, "error", err)
				refuse(errcode.CoordinatorNotAvailable)
				return
			}
			done(a)
		})
	}
}

// answerTransaction handles askTransaction on the id's coordinator.
func (b *Broker) answerTransaction(q *txnQuestion, done func(txnAnswer)) {
	var to answerTo = func(r kmsg.Response) {
		a := r.(*txn.Answer)
		done(txnAnswer{producer.Transaction(a.Transaction), a.Codes})
	}
	b.txns.at(q.ID, func(code int16) { done(txnAnswer{Codes: sameCodes(code, len(q.Partitions))}) },
		func(now time.Time, s *txn.Machine) txn.Effects { return s.Ask(now, to, q) })
}

func sameCodes(code int16, n int) []int16 {
	codes := make([]int16, n)
	for i := range codes {
		codes[i] = code
	}
	return codes
}

// leaderOf returns the leader of a partition according to the newest image.
func (b *Broker) leaderOf(topic string, partition int32) int32 {
	if p := b.meta.Image().Topic(topic).Partition(partition); p != nil {
		return p.Leader
	}
	return raft.NoLeader
}

// The first versions of Produce whose clients use the newer transaction protocol (KIP-890), and support
// TRANSACTION_ABORTABLE.
const (
	newerProduce     = 12
	abortableProduce = 11
)

// produceTxnCode converts an error code of the transaction coordinator for the answer to Produce. Older clients retry
// after NOT_ENOUGH_REPLICAS without looking for another leader.
func produceTxnCode(code, version int16) int16 {
	switch code {
	case errcode.CoordinatorLoadInProgress, errcode.CoordinatorNotAvailable, errcode.NotCoordinator:
		return errcode.NotEnoughReplicas
	case errcode.ProducerFenced:
		return errcode.InvalidProducerEpoch
	case errcode.TransactionAbortable:
		if version < abortableProduce {
			return errcode.InvalidTxnState
		}
	case errcode.ConcurrentTransactions:
		if version < newerProduce {
			return errcode.NotEnoughReplicas
		}
	}
	return code
}
