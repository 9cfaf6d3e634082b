package broker

import (
	"slices"
	"testing"

	"millrace/broker/errcode"
	"millrace/broker/topicname"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// entry returns the caller's transaction with partition 0 of each topic.
func (a *txnCaller) entry(verifyOnly bool, topics ...string) kmsg.AddPartitionsToTxnRequestTransaction {
	e := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: a.id, ProducerID: a.producer, ProducerEpoch: a.epoch, VerifyOnly: verifyOnly}
	for _, topic := range topics {
		e.Topics = append(e.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic, Partitions: []int32{0}})
	}
	return e
}

// wantAdded sends one request with several transactions, and compares the codes of all their partitions.
func (a *txnCaller) wantAdded(what string, want []int16, list ...kmsg.AddPartitionsToTxnRequestTransaction) {
	a.t.Helper()
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.Transactions = 5, list
	var codes []int16
	a.again(req, func(r kmsg.Response) int16 {
		codes = nil
		for i, t := range r.(*kmsg.AddPartitionsToTxnResponse).Transactions {
			if t.TransactionalID != list[i].TransactionalID {
				a.t.Errorf("%s: answer %d is for %q", what, i, t.TransactionalID)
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
		a.t.Errorf("%s: errors %v, want %v", what, codes, want)
	}
}

func TestTransactionsOfOneRequestAreAnsweredSeparately(t *testing.T) {
	a := newTxnCaller(t)
	a.wantAdded("no transaction", nil)
	a.wantAdded("an unknown topic", []int16{errcode.OperationNotAttempted, errcode.UnknownTopicOrPartition}, a.entry(false, apisTopic, "unknown"))
	a.wantAdded("the coordinator's log", []int16{errcode.OperationNotAttempted, errcode.TopicAuthorizationFailed}, a.entry(false, apisTopic, topicname.TransactionState))
	a.wantAdded("verify before it is added", []int16{errcode.TransactionAbortable}, a.entry(true, apisTopic))
	a.want("nothing was added", a.produce(11, &a.id, a.epoch), errcode.TransactionAbortable)

	stranger, fenced := a.entry(false, apisTopic), a.entry(false, apisTopic)
	stranger.TransactionalID = "never initialised"
	fenced.ProducerEpoch++
	a.wantAdded("three at once", []int16{errcode.InvalidProducerIDMapping, errcode.None, errcode.ProducerFenced}, stranger, a.entry(false, apisTopic), fenced)
	a.wantAdded("verify after it is added", []int16{errcode.None}, a.entry(true, apisTopic))
	a.want("the partition was added", a.produce(11, &a.id, a.epoch), errcode.None)
	a.end(4, true)
	a.wantAdded("verify after the end", []int16{errcode.TransactionAbortable}, a.entry(true, apisTopic))
}

// Kafka's coordinator tells an empty id apart from one that it does not know.
func TestEmptyTransactionalIDIsAnInvalidRequest(t *testing.T) {
	a := newTxnCaller(t)
	a.id = ""
	a.wantAdded("add and verify", []int16{errcode.InvalidRequest, errcode.InvalidRequest}, a.entry(false, apisTopic), a.entry(true, apisTopic))
	add := &kmsg.AddPartitionsToTxnRequest{Version: 3, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: apisTopic, Partitions: []int32{0}}}}
	a.want("add partitions", a.again(add, func(r kmsg.Response) int16 {
		return r.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
	}), errcode.InvalidRequest)
	a.want("add offsets", a.again(&kmsg.AddOffsetsToTxnRequest{Version: 4, Group: "g"}, func(r kmsg.Response) int16 {
		return r.(*kmsg.AddOffsetsToTxnResponse).ErrorCode
	}), errcode.InvalidRequest)
	a.want("end", a.again(&kmsg.EndTxnRequest{Version: 5}, func(r kmsg.Response) int16 { return r.(*kmsg.EndTxnResponse).ErrorCode }), errcode.InvalidRequest)
}
