package txn

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestATransactionOfTheNewerProtocol(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	a := w.ask("id", p, true, Partition{"t", 1}, Partition{"t", 0})
	begun := Transaction{p.producerID, p.epoch, w.now.UnixMilli()}
	if !slices.Equal(a.Codes, []int16{0, 0}) || a.Transaction != begun {
		t.Fatalf("%+v, want %+v", a, begun)
	}
	records := len(w.log)
	if a = w.ask("id", p, true, Partition{"t", 1}); a.Codes[0] != 0 || len(w.log) != records {
		t.Errorf("a known partition: %+v, %d records more", a, len(w.log)-records)
	}
	r := w.end(5, "id", p, true)
	markers := w.markers()
	if len(markers) != 1 || markers[0].Transaction != begun || markers[0].MarkerEpoch != p.epoch+1 || !markers[0].Commit || markers[0].CoordinatorEpoch != 3 ||
		!slices.Equal(markers[0].Partitions, []Partition{{"t", 0}, {"t", 1}}) {
		t.Fatalf("markers %+v", markers[0])
	}
	// The next transaction waits for the end of this one.
	next := identity{r.ProducerID, r.ProducerEpoch}
	token := w.later(func(token any) Effects {
		return w.Ask(w.now, token, &Question{ID: "id", ProducerID: next.producerID, Epoch: next.epoch, Add: true, Partitions: []Partition{{"t", 2}}})
	})
	if w.answers[token] != nil {
		t.Fatalf("answered before the markers are written: %+v", w.answers[token])
	}
	w.answer(markers[0], 0)
	if a := w.answers[token].(*Answer); a.Codes[0] != 0 || a.Epoch != next.epoch {
		t.Errorf("the next transaction: %+v", a)
	}
	w.wantState("id", Ongoing, next)
}

func TestATransactionOfTheOlderProtocol(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	if code := w.addOlder("id", p, "t", 0, 1); code != 0 {
		t.Fatal(code)
	}
	first := w.ask("id", p, false, Partition{"t", 0}, Partition{"t", 2})
	if !slices.Equal(first.Codes, []int16{0, errcode.TransactionAbortable}) {
		t.Errorf("codes %v", first.Codes)
	}
	w.end(4, "id", p, false)
	m := w.markers()[0]
	if m.MarkerEpoch != p.epoch || m.Transaction != first.Transaction {
		t.Errorf("marker %+v", m)
	}
	w.answer(m, 0)
	w.addOlder("id", p, "t", 0)
	second := w.ask("id", p, false, Partition{"t", 0})
	if second.Epoch != first.Epoch || second.Start <= first.Start {
		t.Errorf("the next transaction is named %+v, the one before %+v", second.Transaction, first.Transaction)
	}
	w.answer(m, 0) // late: it names the first transaction
	w.wantState("id", Ongoing, p)
	w.end(4, "id", p, true)
	w.answer(m, 0)
	w.wantState("id", PrepareCommit, p)
}

func TestMarkersAreSentUntilThePartitionsHaveThem(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	w.ask("id", p, true, Partition{"t", 0}, Partition{"t", 1}, Partition{"u", 0})
	w.end(5, "id", p, true)
	m := w.markers()[0]
	const notLeader = 6
	w.apply(w.MarkerAnswered(w.now, m, m.Partitions[0], notLeader))
	w.apply(w.MarkerAnswered(w.now, m, m.Partitions[1], errcode.InvalidProducerEpoch))
	w.pass(retryPause)
	again := w.markers()
	if len(again) != 1 || !slices.Equal(again[0].Partitions, []Partition{{"t", 0}}) {
		t.Fatalf("sent again: %+v", again)
	}
	w.apply(w.MarkerAnswered(w.now, m, m.Partitions[2], 0))
	w.wantState("id", PrepareCommit, identity{p.producerID, 1})
	w.answer(again[0], 0)
	w.wantState("id", CompleteCommit, identity{p.producerID, 1})
}

func TestAMarkerOfAFencedCoordinatorIsNotSentAgain(t *testing.T) {
	w := newWorld(t)
	w.bring("id", PrepareCommit, 5, newerProtocol)
	w.answer(w.markers()[0], errcode.TransactionCoordinatorFenced)
	w.pass(time.Hour)
	if again := w.markers(); len(again) > 0 {
		t.Errorf("sent again: %+v", again)
	}
	w.wantState("id", PrepareCommit, identity{7, 5})
}

func TestTimeouts(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	w.addOlder("id", p, "t", 0)
	timeout := time.Duration(testTimeout) * time.Millisecond
	w.pass(timeout - 1)
	w.wantState("id", Ongoing, p)
	w.refuse = 15
	w.pass(1)
	w.wantState("id", Ongoing, p)
	w.refuse = 0
	w.pass(retryPause)
	fenced := identity{p.producerID, p.epoch + 1}
	w.wantState("id", PrepareAbort, fenced)
	w.writeMarkers()
	w.wantState("id", CompleteAbort, fenced)
	if r := w.end(4, "id", p, true); r.ErrorCode != errcode.ProducerFenced {
		t.Errorf("the late commit gets error %d", r.ErrorCode)
	}
}

// Clients of the older protocol ask for a new epoch when a partition refuses their old one (KIP-588). They were fenced for good.
func TestAProducerGoesOnAfterATimeout(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	w.addOlder("id", p, "t", 0)
	w.pass(time.Duration(testTimeout) * time.Millisecond)
	w.writeMarkers()
	if r := w.init("id", p); r.ErrorCode != 0 || r.ProducerID != p.producerID || r.ProducerEpoch != p.epoch+1 {
		t.Errorf("%+v, want epoch %d", r, p.epoch+1)
	}
	w.producer("id") // of another client
	if r := w.init("id", p); r.ErrorCode != errcode.ProducerFenced {
		t.Errorf("after another client took the id: error %d", r.ErrorCode)
	}
}

func TestTimeoutsAfterAFailover(t *testing.T) {
	timeout := time.Duration(testTimeout) * time.Millisecond
	for _, c := range []struct {
		name      string
		away      time.Duration
		distrusts bool
		left      time.Duration
	}{
		{"what is left", timeout / 4, false, timeout * 3 / 4},
		{"a clock that went back", -time.Hour, false, timeout},
		{"a clock that went on", 24 * time.Hour, false, 0},
		{"a clock that is not trusted", 24 * time.Hour, true, timeout},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			p := w.producer("id")
			w.ask("id", p, true, Partition{"t", 0})
			w.now, w.distrusts = w.now.Add(c.away), c.distrusts
			w.reload()
			if c.left > 0 {
				w.pass(c.left - 1)
				w.wantState("id", Ongoing, p)
				w.pass(1)
			}
			w.wantState("id", PrepareAbort, identity{p.producerID, p.epoch + 1})
		})
	}
}

func TestARefusedEndIsTriedAgain(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	w.ask("id", p, true, Partition{"t", 0})
	w.refuse = 15
	if r := w.end(5, "id", p, true); r.ErrorCode != 15 || r.ProducerID != -1 || len(w.markers()) > 0 {
		t.Fatalf("%+v", r)
	}
	w.wantState("id", Ongoing, p)
	w.refuse = 0
	w.end(5, "id", p, true)
	w.refuse = 15
	w.writeMarkers()
	next := identity{p.producerID, p.epoch + 1}
	w.wantState("id", PrepareCommit, next)
	w.refuse = 0
	w.pass(retryPause)
	w.wantState("id", CompleteCommit, next)
}

func TestIDsExpire(t *testing.T) {
	w := newWorld(t)
	old, open := w.producer("old"), w.producer("open")
	_ = old
	w.ask("open", open, true, Partition{"t", 0})
	w.distrusts = true
	w.now = w.now.Add(w.cfg.IDExpiration)
	w.apply(w.Tick(w.now))
	if w.ids["old"] == nil {
		t.Fatal("expired by a clock that is not trusted")
	}
	w.distrusts = false
	w.pass(w.cfg.ExpiryInterval)
	if w.ids["old"] != nil || w.ids["open"] == nil {
		t.Errorf("left: %v", w.ids)
	}
	w.reload()
	if w.ids["old"] != nil {
		t.Error("the expired id is back after a failover")
	}
}

// The log has lost its end: partitions may know newer epochs than it names.
func TestAnOutdatedLogFencesAllProducers(t *testing.T) {
	w := newWorld(t)
	idle, open, ended := w.producer("idle"), w.producer("open"), w.producer("ended")
	w.ask("open", open, true, Partition{"t", 0})
	w.ask("ended", ended, true, Partition{"t", 1})
	w.end(5, "ended", ended, true)
	w.outdated = true
	w.reload()
	w.outdated = false
	w.wantState("idle", Empty, identity{idle.producerID, fencedEpoch})
	w.wantState("open", PrepareAbort, identity{open.producerID, fencedEpoch})
	w.wantState("ended", PrepareCommit, identity{ended.producerID, 1})
	if !slices.ContainsFunc(w.calls, func(c any) bool { o, ok := c.(*Outdated); return ok && o.ID == "open" }) {
		t.Errorf("the operator is not told: %+v", w.calls)
	}
	w.writeMarkers()
	w.wantState("open", CompleteAbort, identity{open.producerID, fencedEpoch})
	w.wantState("ended", CompleteCommit, identity{ended.producerID, fencedEpoch})
	w.reload()
	for id, p := range map[string]identity{"idle": idle, "open": open, "ended": ended} {
		if r := w.init(id, p); r.ErrorCode != errcode.ProducerFenced {
			t.Errorf("%s: its producer gets %+v", id, r)
		}
		if r := w.init(id, noIdentity); r.ErrorCode != 0 || r.ProducerID == p.producerID {
			t.Errorf("%s: a new producer gets %+v", id, r)
		}
	}
}

func TestFencingIsTriedAgainWhenTheLogRefusesIt(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	w.outdated, w.refuse = true, 15
	w.reload()
	w.outdated = false
	if r := w.init("id", noIdentity); r.ErrorCode != errcode.CoordinatorLoadInProgress {
		t.Errorf("before its producer is fenced: %+v", r)
	}
	w.refuse = 0
	w.pass(retryPause)
	w.wantState("id", Empty, identity{p.producerID, fencedEpoch})
}

func TestUnreadableRecordsFenceTheirProducer(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	w.Machine = NewMachine(w.cfg)
	if err := w.Replay(w.log[0], w.now); err != nil {
		t.Fatal(err)
	}
	if err := w.Replay(coordinator.Record{Key: appendKey("id"), Value: []byte{0, 1, 2}}, w.now); err == nil {
		t.Fatal("a cut record was read")
	}
	w.apply(w.Loaded(w.now))
	w.wantState("id", Empty, identity{p.producerID, fencedEpoch})
}

// Flink makes new ids at each start. All of them are loaded at a failover, and kept until they expire.
func TestManyIDsAreSmall(t *testing.T) {
	const ids, bytesMax = 100_000, 100 << 20
	w := newWorld(t)
	records := make([]coordinator.Record, ids)
	for i := range records {
		e := entry{
			producerID: int64(i), previousID: noProducerID, nextID: noProducerID, timeoutMs: testTimeout, protocol: newerProtocol, updatedMs: w.now.UnixMilli(),
			startMs: w.now.UnixMilli(), state: []State{Empty, CompleteCommit, Ongoing, PrepareCommit}[i%4],
		}
		if e.state == Ongoing || e.state.ending() {
			e.partitions = []Partition{{"orders", 0}, {"orders", 1}}
		}
		records[i] = coordinator.Record{Key: appendKey(fmt.Sprintf("sink-of-a-flink-job-%d", i)), Value: appendValue(&e)}
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	began := time.Now()
	s := NewMachine(w.cfg)
	for _, r := range records {
		if err := s.Replay(r, w.now); err != nil {
			t.Fatal(err)
		}
	}
	s.Loaded(w.now)
	took := time.Since(began)
	runtime.GC()
	runtime.ReadMemStats(&after)
	if size := int64(after.HeapAlloc) - int64(before.HeapAlloc); size > bytesMax {
		t.Errorf("%d ids take %d bytes, want at most %d", ids, size, bytesMax)
	} else {
		t.Logf("%d ids: loaded in %v, %d bytes", ids, took, size)
	}
	if len(s.ids) != ids {
		t.Errorf("%d ids", len(s.ids))
	}
	runtime.KeepAlive(records)
}

func TestUnloadAnswersAllRequests(t *testing.T) {
	w := newWorld(t)
	w.bring("id", PrepareCommit, 5, newerProtocol)
	token := w.later(func(token any) Effects {
		return w.Ask(w.now, token, &Question{ID: "id", ProducerID: 7, Epoch: 5, Add: true, Partitions: []Partition{{"t", 2}}})
	})
	w.apply(w.Unload(w.now))
	if a := w.answers[token].(*Answer); a.Codes[0] != errcode.NotCoordinator {
		t.Errorf("%+v", a)
	}
}

func TestDescribeAndList(t *testing.T) {
	w := newWorld(t)
	p := w.producer("a")
	w.ask("a", p, true, Partition{"t", 2}, Partition{"t", 1}, Partition{"s", 0})
	w.producer("b")
	d := w.send(func(token any) Effects {
		return w.DescribeTransactions(w.now, token, 0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"a", "none", ""}})
	}).(*kmsg.DescribeTransactionsResponse).TransactionStates
	if a := d[0]; a.ErrorCode != 0 || a.State != "Ongoing" || a.TimeoutMillis != testTimeout || a.ProducerID != p.producerID || len(a.Topics) != 2 || !slices.Equal(a.Topics[1].Partitions, []int32{1, 2}) {
		t.Errorf("%+v", a)
	}
	if d[1].ErrorCode != errcode.TransactionalIDNotFound || d[2].ErrorCode != errcode.InvalidRequest {
		t.Errorf("error codes %d and %d", d[1].ErrorCode, d[2].ErrorCode)
	}
	w.now = w.now.Add(time.Second)
	for name, c := range map[string]struct {
		filter func(*kmsg.ListTransactionsRequest)
		want   []string
	}{
		"all":           {func(*kmsg.ListTransactionsRequest) {}, []string{"a", "b"}},
		"state":         {func(r *kmsg.ListTransactionsRequest) { r.StateFilters = []string{"Empty"} }, []string{"b"}},
		"producer":      {func(r *kmsg.ListTransactionsRequest) { r.ProducerIDFilters = []int64{p.producerID} }, []string{"a"}},
		"begun 1 s ago": {func(r *kmsg.ListTransactionsRequest) { r.DurationFilterMillis = 999 }, []string{"a", "b"}},
		"earlier":       {func(r *kmsg.ListTransactionsRequest) { r.DurationFilterMillis = 1000 }, []string{"b"}},
		"unknown state": {func(r *kmsg.ListTransactionsRequest) { r.StateFilters = []string{"Open"} }, nil},
	} {
		req := kmsg.NewPtrListTransactionsRequest()
		c.filter(req)
		filter, _ := NewFilter(req)
		r := w.send(func(token any) Effects { return w.ListTransactions(w.now, token, filter) }).(*kmsg.ListTransactionsResponse)
		var got []string
		for _, x := range r.TransactionStates {
			got = append(got, x.TransactionalID)
		}
		slices.Sort(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
