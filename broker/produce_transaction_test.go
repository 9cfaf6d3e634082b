package broker

import (
	"testing"
	"time"

	"millrace/broker/errcode"
	"millrace/engine/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// txnCaller sends the requests of a transactional producer one by one.
type txnCaller struct {
	*apiCaller
	id       string
	producer int64
	epoch    int16
	sequence int32
}

func newTxnCaller(t *testing.T, mods ...func(*Options)) *txnCaller {
	t.Helper()
	a := &txnCaller{apiCaller: newAPICaller(t, mods...), id: "tx"}
	a.init()
	return a
}

// again sends a request until no coordinator is missing or busy.
func (a *txnCaller) again(req kmsg.Request, code func(kmsg.Response) int16) int16 {
	a.t.Helper()
	for range 1000 {
		switch c := code(a.call(req)); c {
		case errcode.CoordinatorLoadInProgress, errcode.CoordinatorNotAvailable, errcode.NotCoordinator, errcode.ConcurrentTransactions:
		default:
			return c
		}
	}
	a.t.Fatalf("%s: the coordinator does not come", kmsg.NameForKey(req.Key()))
	return 0
}

func (a *txnCaller) init() {
	a.t.Helper()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType, find.CoordinatorKey = 3, 1, a.id
	a.again(find, func(r kmsg.Response) int16 { return r.(*kmsg.FindCoordinatorResponse).ErrorCode })
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = 5, &a.id, 60_000, -1, -1
	code := a.again(req, func(r kmsg.Response) int16 {
		q := r.(*kmsg.InitProducerIDResponse)
		a.producer, a.epoch = q.ProducerID, q.ProducerEpoch
		return q.ErrorCode
	})
	if code != errcode.None {
		a.t.Fatalf("no producer id: error %d", code)
	}
	a.sequence = 0
}

// produce sends a transactional record.
func (a *txnCaller) produce(version int16, id *string, epoch int16) int16 {
	a.t.Helper()
	b := batch.NewBuilder(0, 0)
	b.SetProducer(a.producer, epoch, a.sequence)
	b.SetTransactional()
	b.Append(time.Now().UnixMilli(), []byte("k"), []byte("in a transaction"), nil)
	req := a.valid(0, version).(*kmsg.ProduceRequest)
	req.TransactionID, req.Topics[0].Partitions[0].Records = id, b.Build()
	code := a.call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
	if code == errcode.None {
		a.sequence++
	}
	return code
}

func (a *txnCaller) end(version int16, commit bool) {
	a.t.Helper()
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = version, a.id, a.producer, a.epoch, commit
	code := a.again(req, func(r kmsg.Response) int16 {
		if q := r.(*kmsg.EndTxnResponse); version >= 5 && q.ErrorCode == errcode.None {
			a.producer, a.epoch, a.sequence = q.ProducerID, q.ProducerEpoch, 0
		}
		return r.(*kmsg.EndTxnResponse).ErrorCode
	})
	if code != errcode.None {
		a.t.Fatalf("the transaction does not end: error %d", code)
	}
}

func (a *txnCaller) want(what string, code, want int16) {
	a.t.Helper()
	if code != want {
		a.t.Errorf("%s: error %d, want %d", what, code, want)
	}
}

// TestTransactionalBatchesAreTakenFromTheirTransactionOnly: the version of the request says what its client knows.
func TestTransactionalBatchesAreTakenFromTheirTransactionOnly(t *testing.T) {
	a := newTxnCaller(t)
	a.want("without a transactional id", a.produce(12, nil, a.epoch), errcode.TransactionalIDAuthorizationFailed)
	a.want("partition not added", a.produce(11, &a.id, a.epoch), errcode.TransactionAbortable)
	a.want("partition not added, older client", a.produce(10, &a.id, a.epoch), errcode.InvalidTxnState)

	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.Version, add.TransactionalID, add.ProducerID, add.ProducerEpoch = 3, a.id, a.producer, a.epoch
	topic := kmsg.NewAddPartitionsToTxnRequestTopic()
	topic.Topic, topic.Partitions = apisTopic, []int32{0}
	add.Topics = append(add.Topics, topic)
	a.want("add the partition", a.again(add, func(r kmsg.Response) int16 {
		return r.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
	}), errcode.None)
	a.want("partition added", a.produce(11, &a.id, a.epoch), errcode.None)
	a.want("again", a.produce(11, &a.id, a.epoch), errcode.None)
	a.end(3, false)

	a.init()
	a.want("newer client", a.produce(12, &a.id, a.epoch), errcode.None)
	a.want("older producer", a.produce(12, &a.id, a.epoch-1), errcode.InvalidProducerEpoch)
	before := a.epoch
	a.end(5, true)
	if a.epoch != before+1 {
		t.Errorf("the epoch after the transaction is %d, want %d", a.epoch, before+1)
	}
	a.want("next transaction", a.produce(12, &a.id, a.epoch), errcode.None)
	a.want("late, of the one before", a.produce(12, &a.id, before), errcode.InvalidProducerEpoch)
	a.end(5, true)
}
