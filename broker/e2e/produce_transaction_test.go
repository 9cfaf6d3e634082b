package e2e

import (
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestTransactionalBatchesAreTakenFromTheirTransactionOnly: the version of the request says what its client knows.
func TestTransactionalBatchesAreTakenFromTheirTransactionOnly(t *testing.T) {
	t.Parallel()
	a := testcluster.NewTxnCaller(t)
	a.Want("without a transactional id", a.Produce(12, nil, a.Epoch), errcode.TransactionalIDAuthorizationFailed)
	a.Want("partition not added", a.Produce(11, &a.ID, a.Epoch), errcode.TransactionAbortable)
	a.Want("partition not added, older client", a.Produce(10, &a.ID, a.Epoch), errcode.InvalidTxnState)

	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.Version, add.TransactionalID, add.ProducerID, add.ProducerEpoch = 3, a.ID, a.Producer, a.Epoch
	topic := kmsg.NewAddPartitionsToTxnRequestTopic()
	topic.Topic, topic.Partitions = testcluster.CallerTopic, []int32{0}
	add.Topics = append(add.Topics, topic)
	a.Want("add the partition", a.Again(add, func(r kmsg.Response) int16 {
		return r.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
	}), errcode.None)
	a.Want("partition added", a.Produce(11, &a.ID, a.Epoch), errcode.None)
	a.Want("again", a.Produce(11, &a.ID, a.Epoch), errcode.None)
	a.End(3, false)

	a.Init()
	a.Want("newer client", a.Produce(12, &a.ID, a.Epoch), errcode.None)
	a.Want("older producer", a.Produce(12, &a.ID, a.Epoch-1), errcode.InvalidProducerEpoch)
	before := a.Epoch
	a.End(5, true)
	if a.Epoch != before+1 {
		t.Errorf("the epoch after the transaction is %d, want %d", a.Epoch, before+1)
	}
	a.Want("next transaction", a.Produce(12, &a.ID, a.Epoch), errcode.None)
	a.Want("late, of the one before", a.Produce(12, &a.ID, before), errcode.InvalidProducerEpoch)
	a.End(5, true)
}
