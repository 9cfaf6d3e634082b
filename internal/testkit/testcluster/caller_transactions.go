package testcluster

import (
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TxnCaller sends the requests of a transactional producer one by one.
type TxnCaller struct {
	*Caller
	ID       string
	Producer int64
	Epoch    int16
	sequence int32
}

// NewTxnCaller is NewCaller with the initialised transactional id "tx".
func NewTxnCaller(t *testing.T, mods ...func(*broker.Options)) *TxnCaller {
	t.Helper()
	a := &TxnCaller{Caller: NewCaller(t, mods...), ID: "tx"}
	a.Init()
	return a
}

// Again sends a request until no coordinator is missing or busy.
func (a *TxnCaller) Again(req kmsg.Request, code func(kmsg.Response) int16) int16 {
	a.T.Helper()
	for range 1000 {
		switch c := code(a.Call(req)); c {
		case errcode.CoordinatorLoadInProgress, errcode.CoordinatorNotAvailable, errcode.NotCoordinator, errcode.ConcurrentTransactions:
		default:
			return c
		}
	}
	a.T.Fatalf("%s: the coordinator does not come", kmsg.NameForKey(req.Key()))
	return 0
}

// Init finds the coordinator, and gets a producer id and a new epoch.
func (a *TxnCaller) Init() {
	a.T.Helper()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType, find.CoordinatorKey = 3, 1, a.ID
	a.Again(find, func(r kmsg.Response) int16 { return r.(*kmsg.FindCoordinatorResponse).ErrorCode })
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = 5, &a.ID, 60_000, -1, -1
	code := a.Again(req, func(r kmsg.Response) int16 {
		q := r.(*kmsg.InitProducerIDResponse)
		a.Producer, a.Epoch = q.ProducerID, q.ProducerEpoch
		return q.ErrorCode
	})
	if code != errcode.None {
		a.T.Fatalf("no producer id: error %d", code)
	}
	a.sequence = 0
}

// Produce sends a transactional record.
func (a *TxnCaller) Produce(version int16, id *string, epoch int16) int16 {
	a.T.Helper()
	b := batch.NewBuilder(0, 0)
	b.SetProducer(a.Producer, epoch, a.sequence)
	b.SetTransactional()
	b.Append(time.Now().UnixMilli(), []byte("k"), []byte("in a transaction"), nil)
	req := a.Valid(0, version).(*kmsg.ProduceRequest)
	req.TransactionID, req.Topics[0].Partitions[0].Records = id, b.Build()
	code := a.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
	if code == errcode.None {
		a.sequence++
	}
	return code
}

// End commits or aborts the transaction.
func (a *TxnCaller) End(version int16, commit bool) {
	a.T.Helper()
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = version, a.ID, a.Producer, a.Epoch, commit
	code := a.Again(req, func(r kmsg.Response) int16 {
		if q := r.(*kmsg.EndTxnResponse); version >= 5 && q.ErrorCode == errcode.None {
			a.Producer, a.Epoch, a.sequence = q.ProducerID, q.ProducerEpoch, 0
		}
		return r.(*kmsg.EndTxnResponse).ErrorCode
	})
	if code != errcode.None {
		a.T.Fatalf("the transaction does not end: error %d", code)
	}
}

// Want fails the test if code is not want.
func (a *TxnCaller) Want(what string, code, want int16) {
	a.T.Helper()
	if code != want {
		a.T.Errorf("%s: error %d, want %d", what, code, want)
	}
}
