package broker

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/group"
	"millrace/broker/producerid"
	"millrace/broker/topicname"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactional is a client that writes in transactions.
func transactional(t *testing.T, b *Broker, id string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return client(t, b, append([]kgo.Opt{kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute)}, opts...)...)
}

// write writes a record in a transaction of its own.
func write(t *testing.T, c *kgo.Client, topic, value string, commit bool) {
	t.Helper()
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := c.ProduceSync(testContext(t), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := c.EndTransaction(testContext(t), kgo.TransactionEndTry(commit)); err != nil {
		t.Fatal(err)
	}
}

func readCommitted(t *testing.T, b *Broker, topic string, n int) (values []string) {
	t.Helper()
	for _, r := range consumeN(t, client(t, b, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())), n) {
		values = append(values, string(r.Value))
	}
	return values
}

// A cluster that was upgraded goes on as before until its operator finalises the level: the version before can be started again.
func TestTransactionsBeginWithTheirMetadataLevel(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/format-1.tgz", dir)
	b, _ := startBroker(t, dir)
	a := &apiCaller{t: t, b: b, conn: dialRaw(t, b)}
	// librdkafka repeats its search for a coordinator after any code but TRANSACTIONAL_ID_AUTHORIZATION_FAILED. Other clients get
	// UNSUPPORTED_VERSION: some show the code alone, which would blame missing permissions.
	for software, want := range map[string]*kerr.Error{
		"librdkafka":             kerr.TransactionalIDAuthorizationFailed,
		"confluent-kafka-python": kerr.TransactionalIDAuthorizationFailed,
		"apache-kafka-java":      kerr.UnsupportedVersion,
		"kgo":                    kerr.UnsupportedVersion,
		"sarama":                 kerr.UnsupportedVersion,
	} {
		hello := kmsg.NewPtrApiVersionsRequest()
		hello.Version, hello.ClientSoftwareName, hello.ClientSoftwareVersion = 3, software, "1"
		for _, k := range a.call(hello).(*kmsg.ApiVersionsResponse).ApiKeys {
			if k.ApiKey == int16(kmsg.EndTxn) {
				t.Error("EndTxn is advertised")
			}
		}
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.Version, find.CoordinatorType, find.CoordinatorKey = 2, 1, "a transactional id"
		r := a.call(find).(*kmsg.FindCoordinatorResponse)
		if r.ErrorCode != want.Code || r.ErrorMessage == nil || !strings.Contains(*r.ErrorMessage, "millrace cluster finalize") {
			t.Errorf("%s: error code %d, want %v", software, r.ErrorCode, want)
		}
	}
	if err := b.view.Propose(testContext(t), raft.FinalizeLevel{Level: raft.TransactionsLevel}); err != nil {
		t.Fatal(err)
	}
	c := transactional(t, b, "tx")
	write(t, c, "orders-in-transactions", "first", true)
	if got := readCommitted(t, b, "orders-in-transactions", 1); got[0] != "first" {
		t.Errorf("read %q", got)
	}
}

func TestCommittedTransactionsAreReadAfterARestart(t *testing.T) {
	dir := t.TempDir()
	b, stop := startBroker(t, dir)
	c := transactional(t, b, "tx")
	write(t, c, "t", "kept", true)
	write(t, c, "t", "dropped", false)
	// One stays open: the next producer of the id ends it.
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := c.ProduceSync(testContext(t), &kgo.Record{Topic: "t", Value: []byte("open")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	stop()
	b, _ = startBroker(t, dir)
	write(t, transactional(t, b, "tx"), "t", "after it", true)
	if got := strings.Join(readCommitted(t, b, "t", 2), ", "); got != "kept, after it" {
		t.Errorf("read %q", got)
	}
}

func TestTheStateOfTransactionsCannotBeDeleted(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	write(t, transactional(t, b, "tx"), "t", "v", true)
	r, err := kadm.NewClient(client(t, b)).DeleteTopics(testContext(t), topicname.TransactionState)
	if err != nil || r[topicname.TransactionState].Err != kerr.InvalidRequest { // the client returns the value itself
		t.Errorf("%+v, %v", r, err)
	}
}

func TestAFencedProducerIsTold(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	old := transactional(t, b, "tx")
	write(t, old, "t", "first", true)
	write(t, transactional(t, b, "tx"), "t", "second", true)
	if err := old.BeginTransaction(); err != nil {
		return
	}
	if err := old.ProduceSync(testContext(t), &kgo.Record{Topic: "t", Value: []byte("late")}).FirstErr(); err == nil {
		t.Error("the former producer can still write")
	}
}

// The coordinator of a group that asked for a transaction must be the one that takes its offsets: another one does not know whether the
// transaction has ended since.
func TestACoordinatorThatWasReplacedTakesNothing(t *testing.T) {
	a := newAPICaller(t)
	name := a.group()
	asked, _ := a.b.coordinators.GroupCoordinator(name)
	a.reload(name) // the broker has lost the partition, and leads it again
	code := asked.Run(func(time.Time, *group.Machine) group.Effects {
		t.Error("it went on")
		return group.Effects{}
	})
	if code != errcode.NotCoordinator {
		t.Errorf("error %d", code)
	}
}

// A producer that its coordinator knows gets its next epoch while no producer ids are available. A new one gets an id with its first
// request, as soon as there is one.
func TestOnlyNewProducersWaitForIDs(t *testing.T) {
	var slow atomic.Bool // a reservation waits until reserved is closed
	reserving, reserved := make(chan struct{}, 1), make(chan struct{})
	a := newTxnCaller(t, func(o *Options) {
		o.reserveIDs = func(reserve producerid.Reserve) producerid.Reserve {
			return func(ctx context.Context) (int64, error) {
				if slow.Swap(false) {
					reserving <- struct{}{}
					<-reserved
				}
				return reserve(ctx)
			}
		}
	})
	known, epoch := a.producer, a.epoch
	slow.Store(true)
	a.b.producerIDs.Discard()
	a.init()
	if a.producer != known || a.epoch != epoch+1 {
		t.Errorf("producer %d, epoch %d after %d, %d", a.producer, a.epoch, known, epoch)
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	other := "another"
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = 5, &other, 60_000, -1, -1
	a.send(req)
	<-reserving // the coordinator has seen the request
	close(reserved)
	if r := a.answer(req, a.seq).(*kmsg.InitProducerIDResponse); r.ErrorCode != errcode.None || r.ProducerID == known {
		t.Errorf("%+v", r)
	}
}
