package txn

import (
	"testing"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// world is a Machine with a log that commits at once.
type world struct {
	*Machine
	t         testing.TB
	cfg       Config
	now       time.Time
	log       []coordinator.Record
	answers   map[any]kmsg.Response
	calls     []any
	nextID    int64
	noIDs     bool
	refuse    int16 // with which the log refuses all records; 0: none
	outdated  bool
	distrusts bool
	tokens    int
	topics    map[string]int32 // numbers of partitions
}

const testTimeout = int32(60_000)

func newWorld(t testing.TB) *world {
	w := &world{t: t, now: time.UnixMilli(1_700_000_000_000), answers: map[any]kmsg.Response{}, nextID: 1000}
	w.cfg = Config{
		MaxTimeout: 15 * time.Minute, IDExpiration: 7 * 24 * time.Hour, ExpiryInterval: time.Hour, CoordinatorEpoch: 3,
		NewProducerID: func() (int64, bool) { w.nextID++; return w.nextID, !w.noIDs },
		TrustsClock:   func() bool { return !w.distrusts },
		Outdated:      func(int32) bool { return w.outdated },
		Partitions:    func(topic string) int32 { return w.topics[topic] }, ReserveBytesMax: 512 << 10,
	}
	w.reload()
	return w
}

// reload is a failover: what was not in the log is lost.
func (w *world) reload() {
	w.t.Helper()
	w.Machine = NewMachine(w.cfg)
	for _, r := range w.log {
		if err := w.Replay(r, w.now); err != nil {
			w.t.Fatal(err)
		}
	}
	w.calls = nil
	w.apply(w.Loaded(w.now))
}

func (w *world) apply(e Effects) {
	if w.refuse != 0 && len(e.Records) > 0 {
		e = w.Reject(w.now, e, w.refuse)
	}
	w.log = append(w.log, e.Records...)
	w.calls = append(w.calls, e.Calls...)
	for _, r := range e.Replies {
		if w.answers[r.Token] != nil {
			w.t.Fatalf("request %v has two answers", r.Token)
		}
		w.answers[r.Token] = r.Response
	}
}

func (w *world) pass(d time.Duration) {
	w.now = w.now.Add(d)
	w.apply(w.Tick(w.now))
}

// send runs a request and returns its answer, for which it waits as long as the Machine does.
func (w *world) send(f func(token any) Effects) kmsg.Response {
	w.t.Helper()
	token := w.later(f)
	if w.answers[token] == nil {
		w.pass(endPatience)
	}
	if w.answers[token] == nil {
		w.t.Fatal("a request has no answer")
	}
	return w.answers[token]
}

// later runs a request and returns its token.
func (w *world) later(f func(token any) Effects) any {
	w.tokens++
	w.apply(f(w.tokens))
	return w.tokens
}

func (w *world) init(id string, named identity) *kmsg.InitProducerIDResponse {
	w.t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, testTimeout
	req.ProducerID, req.ProducerEpoch = named.producerID, named.epoch
	return w.send(func(token any) Effects { return w.InitProducerID(w.now, token, 5, req) }).(*kmsg.InitProducerIDResponse)
}

// producer makes a new producer.
func (w *world) producer(id string) identity {
	w.t.Helper()
	r := w.init(id, noIdentity)
	if r.ErrorCode != 0 {
		w.t.Fatalf("InitProducerId: error %d", r.ErrorCode)
	}
	return identity{r.ProducerID, r.ProducerEpoch}
}

func (w *world) ask(id string, from identity, add bool, list ...Partition) *Answer {
	w.t.Helper()
	return w.send(func(token any) Effects {
		return w.Ask(w.now, token, &Question{ID: id, ProducerID: from.producerID, Epoch: from.epoch, Add: add, Partitions: list})
	}).(*Answer)
}

func (w *world) addOlder(id string, from identity, topic string, partitions ...int32) int16 {
	w.t.Helper()
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = id, from.producerID, from.epoch
	t := kmsg.NewAddPartitionsToTxnRequestTopic()
	t.Topic, t.Partitions = topic, partitions
	req.Topics = append(req.Topics, t)
	r := w.send(func(token any) Effects { return w.AddPartitionsToTxn(w.now, token, 3, req) }).(*kmsg.AddPartitionsToTxnResponse)
	return r.Topics[0].Partitions[0].ErrorCode
}

func (w *world) end(version int16, id string, from identity, commit bool) *kmsg.EndTxnResponse {
	w.t.Helper()
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = id, from.producerID, from.epoch, commit
	return w.send(func(token any) Effects { return w.EndTxn(w.now, token, version, req) }).(*kmsg.EndTxnResponse)
}

// markers takes the markers that were sent since the last call.
func (w *world) markers() (list []*Markers) {
	for _, c := range w.calls {
		if m, ok := c.(*Markers); ok {
			list = append(list, m)
		}
	}
	w.calls = nil
	return list
}

func (w *world) answer(m *Markers, code int16) {
	for _, p := range m.Partitions {
		w.apply(w.MarkerAnswered(w.now, m, p, code))
	}
}

// writeMarkers has all partitions take the markers that were sent.
func (w *world) writeMarkers() {
	for _, m := range w.markers() {
		w.answer(m, errcode.None)
	}
}

func (w *world) wantState(id string, want State, producer identity) {
	w.t.Helper()
	t := w.ids[id]
	if t == nil || t.state != want || t.identity() != producer {
		w.t.Fatalf("%q is %+v, want %v of %+v", id, t, want, producer)
	}
}

// bring makes an id whose producer has epoch N and whose state is the given one, reached by a protocol.
func (w *world) bring(id string, state State, epoch int16, protocol int16) identity {
	w.t.Helper()
	e := entry{producerID: 7, previousID: noProducerID, nextID: noProducerID, epoch: epoch, timeoutMs: testTimeout, state: state, startMs: noStart, protocol: protocol, updatedMs: w.now.UnixMilli()}
	if state != Empty {
		e.startMs = w.now.UnixMilli()
	}
	if state == Ongoing || state.ending() {
		e.partitions = []Partition{{"t", 0}}
	}
	w.log = append(w.log, coordinator.Record{Key: appendKey(id), Value: appendValue(&e)})
	w.reload()
	return e.identity()
}
