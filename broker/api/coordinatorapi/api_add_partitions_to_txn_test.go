package coordinatorapi_test

import (
	"slices"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/broker/request/topicname"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// txnEntry returns the caller's transaction with partition 0 of each topic.
func txnEntry(a *testcluster.TxnCaller, verifyOnly bool, topics ...string) kmsg.AddPartitionsToTxnRequestTransaction {
	e := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: a.ID, ProducerID: a.Producer, ProducerEpoch: a.Epoch, VerifyOnly: verifyOnly}
	for _, topic := range topics {
		e.Topics = append(e.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic, Partitions: []int32{0}})
	}
	return e
}

// wantAdded sends one request with several transactions, and compares the codes of all their partitions.
func wantAdded(a *testcluster.TxnCaller, what string, want []int16, list ...kmsg.AddPartitionsToTxnRequestTransaction) {
	a.T.Helper()
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.Transactions = 5, list
	var codes []int16
	a.Again(req, func(r kmsg.Response) int16 {
		codes = nil
		for i, t := range r.(*kmsg.AddPartitionsToTxnResponse).Transactions {
			if t.TransactionalID != list[i].TransactionalID {
				a.T.Errorf("%s: answer %d is for %q", what, i, t.TransactionalID)
			}
			for _, topic := range t.Topics {
				codes = append(codes, topic.Partitions[0].ErrorCode)
			}
		}
		if slices.Contains(codes, errcode.CoordinatorLoadInProgress) || slices.Contains(codes, errcode.ConcurrentTransactions) {
			return errcode.CoordinatorLoadInProgress
		}
		return errcode.None
	})
	if !slices.Equal(codes, want) {
		a.T.Errorf("%s: errors %v, want %v", what, codes, want)
	}
}

func TestTransactionsOfOneRequestAreAnsweredSeparately(t *testing.T) {
	t.Parallel()
	a := testcluster.NewTxnCaller(t)
	wantAdded(a, "no transaction", nil)
	wantAdded(a, "an unknown topic", []int16{errcode.OperationNotAttempted, errcode.UnknownTopicOrPartition}, txnEntry(a, false, testcluster.CallerTopic, "unknown"))
	wantAdded(a, "the coordinator's log", []int16{errcode.OperationNotAttempted, errcode.TopicAuthorizationFailed}, txnEntry(a, false, testcluster.CallerTopic, topicname.TransactionState))
	wantAdded(a, "verify before it is added", []int16{errcode.TransactionAbortable}, txnEntry(a, true, testcluster.CallerTopic))
	a.Want("nothing was added", a.Produce(11, &a.ID, a.Epoch), errcode.TransactionAbortable)

	stranger, fenced := txnEntry(a, false, testcluster.CallerTopic), txnEntry(a, false, testcluster.CallerTopic)
	stranger.TransactionalID = "never initialised"
	fenced.ProducerEpoch++
	wantAdded(a, "three at once", []int16{errcode.InvalidProducerIDMapping, errcode.None, errcode.ProducerFenced}, stranger, txnEntry(a, false, testcluster.CallerTopic), fenced)
	wantAdded(a, "verify after it is added", []int16{errcode.None}, txnEntry(a, true, testcluster.CallerTopic))
	a.Want("the partition was added", a.Produce(11, &a.ID, a.Epoch), errcode.None)
	a.End(4, true)
	wantAdded(a, "verify after the end", []int16{errcode.TransactionAbortable}, txnEntry(a, true, testcluster.CallerTopic))
}

// Kafka's coordinator tells an empty id apart from one that it does not know.
func TestEmptyTransactionalIDIsAnInvalidRequest(t *testing.T) {
	t.Parallel()
	a := testcluster.NewTxnCaller(t)
	a.ID = ""
	wantAdded(a, "add and verify", []int16{errcode.InvalidRequest, errcode.InvalidRequest}, txnEntry(a, false, testcluster.CallerTopic), txnEntry(a, true, testcluster.CallerTopic))
	add := &kmsg.AddPartitionsToTxnRequest{Version: 3, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: testcluster.CallerTopic, Partitions: []int32{0}}}}
	a.Want("add partitions", a.Again(add, func(r kmsg.Response) int16 {
		return r.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
	}), errcode.InvalidRequest)
	a.Want("add offsets", a.Again(&kmsg.AddOffsetsToTxnRequest{Version: 4, Group: "g"}, func(r kmsg.Response) int16 {
		return r.(*kmsg.AddOffsetsToTxnResponse).ErrorCode
	}), errcode.InvalidRequest)
	a.Want("end", a.Again(&kmsg.EndTxnRequest{Version: 5}, func(r kmsg.Response) int16 { return r.(*kmsg.EndTxnResponse).ErrorCode }), errcode.InvalidRequest)
}
