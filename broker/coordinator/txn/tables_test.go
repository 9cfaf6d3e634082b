package txn

import (
	"fmt"
	"testing"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const success int16 = 0

// The tables are those of Kafka's TransactionCoordinator, with K-20785 mended: a commit that comes again after the coordinator has
// aborted is fenced.
func TestEndTxn(t *testing.T) {
	type outcome struct {
		code  int16
		state State // afterwards
		epoch int16 // afterwards, above N
	}
	const n = 5
	stays := func(code int16, s State) outcome { return outcome{code, s, 0} }
	for _, c := range []struct {
		state                State
		newCommit, newAbort  outcome // the newer protocol with epoch N
		againCommit, againAb outcome // the newer protocol with epoch N-1
		oldCommit, oldAbort  outcome // the older protocol with epoch N
	}{
		{
			Ongoing,
			outcome{success, PrepareCommit, 1},
			outcome{success, PrepareAbort, 1},
			stays(errcode.ProducerFenced, Ongoing), stays(errcode.ProducerFenced, Ongoing),
			outcome{success, PrepareCommit, 0},
			outcome{success, PrepareAbort, 0},
		},
		{
			Empty, stays(errcode.InvalidTxnState, Empty),
			outcome{success, CompleteAbort, 1},
			stays(errcode.ProducerFenced, Empty), stays(errcode.ProducerFenced, Empty),
			stays(errcode.InvalidTxnState, Empty), stays(errcode.InvalidTxnState, Empty),
		},
		{
			CompleteCommit, stays(errcode.InvalidTxnState, CompleteCommit),
			outcome{success, CompleteAbort, 1},
			stays(success, CompleteCommit), stays(errcode.InvalidTxnState, CompleteCommit),
			stays(success, CompleteCommit), stays(errcode.InvalidTxnState, CompleteCommit),
		},
		{
			CompleteAbort, stays(errcode.InvalidTxnState, CompleteAbort),
			outcome{success, CompleteAbort, 1},
			stays(errcode.ProducerFenced, CompleteAbort), stays(success, CompleteAbort),
			stays(errcode.InvalidTxnState, CompleteAbort), stays(success, CompleteAbort),
		},
		{
			PrepareCommit, stays(errcode.ConcurrentTransactions, PrepareCommit), stays(errcode.ConcurrentTransactions, PrepareCommit),
			stays(errcode.ConcurrentTransactions, PrepareCommit), stays(errcode.ConcurrentTransactions, PrepareCommit),
			stays(errcode.ConcurrentTransactions, PrepareCommit), stays(errcode.ConcurrentTransactions, PrepareCommit),
		},
		{
			PrepareAbort, stays(errcode.ConcurrentTransactions, PrepareAbort), stays(errcode.ConcurrentTransactions, PrepareAbort),
			stays(errcode.ConcurrentTransactions, PrepareAbort), stays(errcode.ConcurrentTransactions, PrepareAbort),
			stays(errcode.ConcurrentTransactions, PrepareAbort), stays(errcode.ConcurrentTransactions, PrepareAbort),
		},
	} {
		for _, r := range []struct {
			name    string
			version int16
			from    int16
			commit  bool
			want    outcome
		}{
			{"newer, commit", 5, n, true, c.newCommit},
			{"newer, abort", 5, n, false, c.newAbort},
			{"newer, commit again", 5, n - 1, true, c.againCommit},
			{"newer, abort again", 5, n - 1, false, c.againAb},
			{"older, commit", 4, n, true, c.oldCommit},
			{"older, abort", 4, n, false, c.oldAbort},
			{"older, commit again", 4, n - 1, true, func() outcome {
				switch {
				case c.state.ending():
					return stays(errcode.ConcurrentTransactions, c.state)
				case c.state == CompleteCommit:
					return stays(success, c.state) // fenced, says Kafka
				}
				return stays(errcode.ProducerFenced, c.state)
			}()},
			{"older, an old epoch", 4, n - 1, false, func() outcome {
				if c.state.ending() {
					return stays(errcode.ConcurrentTransactions, c.state)
				}
				return stays(errcode.ProducerFenced, c.state)
			}()},
		} {
			t.Run(fmt.Sprint(c.state, "/", r.name), func(t *testing.T) {
				w := newWorld(t)
				p := w.bring("id", c.state, n, newerProtocol)
				got := w.end(r.version, "id", identity{p.producerID, r.from}, r.commit)
				if got.ErrorCode != r.want.code {
					t.Fatalf("error %d, want %d", got.ErrorCode, r.want.code)
				}
				w.wantState("id", r.want.state, identity{p.producerID, n + r.want.epoch})
				next := identity{got.ProducerID, got.ProducerEpoch}
				want := noIdentity
				if r.version >= newerEndTxn && r.want.code == success {
					want = identity{p.producerID, n + r.want.epoch}
				}
				if next != want {
					t.Errorf("the answer names %+v, want %+v", next, want)
				}
			})
		}
	}
}

func TestEndTxnOfOthers(t *testing.T) {
	w := newWorld(t)
	if got := w.end(5, "unknown", identity{1, 0}, true); got.ErrorCode != errcode.InvalidProducerIDMapping {
		t.Errorf("unknown id: error %d", got.ErrorCode)
	}
	p := w.bring("id", Ongoing, 5, newerProtocol)
	if got := w.end(5, "id", identity{p.producerID + 1, 5}, true); got.ErrorCode != errcode.InvalidProducerIDMapping {
		t.Errorf("another producer id: error %d", got.ErrorCode)
	}
	if got := w.end(1, "id", identity{p.producerID, 4}, true); got.ErrorCode != errcode.InvalidProducerEpoch {
		t.Errorf("an old client with an old epoch: error %d", got.ErrorCode)
	}
	w.bring("id", PrepareCommit, 6, newerProtocol)
	if got := w.end(5, "id", identity{99, 0}, false); got.ErrorCode != errcode.ConcurrentTransactions {
		t.Errorf("another producer id while the transaction is being ended: error %d", got.ErrorCode)
	}
}

// TestFencedProducerDoesNotGetTheEpochOfItsSuccessor: it repeats the end of a transaction, and the other producer has ended one by the older
// protocol meanwhile. Both would write with the same sequences.
func TestFencedProducerDoesNotGetTheEpochOfItsSuccessor(t *testing.T) {
	for _, state := range []State{CompleteCommit, CompleteAbort} {
		w := newWorld(t)
		successor := w.bring("id", state, 5, olderProtocol)
		for _, version := range []int16{4, 5} {
			for _, commit := range []bool{false, true} {
				r := w.end(version, "id", identity{successor.producerID, successor.epoch - 1}, commit)
				if r.ErrorCode != errcode.ProducerFenced || r.ProducerEpoch == successor.epoch {
					t.Errorf("%v, version %d, commit %t: error %d, epoch %d", state, version, commit, r.ErrorCode, r.ProducerEpoch)
				}
			}
		}
	}
}

func TestInitProducerID(t *testing.T) {
	const n = 5
	for _, c := range []struct {
		state State
		named identity
		code  int16
		epoch int16 // that the answer names
	}{
		{Empty, noIdentity, success, n + 1},
		{Empty, identity{7, n}, success, n + 1},
		{Empty, identity{7, n - 1}, errcode.ProducerFenced, 0}, // remembered in memory only
		{Empty, identity{8, n}, errcode.ProducerFenced, 0},
		{CompleteCommit, noIdentity, success, n + 1},
		{CompleteAbort, identity{7, n}, success, n + 1},
		{CompleteAbort, identity{7, n + 1}, errcode.ProducerFenced, 0},
		{Ongoing, noIdentity, errcode.ConcurrentTransactions, 0},
		{Ongoing, identity{7, n}, errcode.ConcurrentTransactions, 0},
		{Ongoing, identity{7, n - 1}, errcode.ProducerFenced, 0},
		{PrepareCommit, noIdentity, errcode.ConcurrentTransactions, 0},
		{PrepareAbort, identity{9, 9}, errcode.ConcurrentTransactions, 0},
	} {
		t.Run(fmt.Sprint(c.state, c.named), func(t *testing.T) {
			w := newWorld(t)
			w.bring("id", c.state, n, newerProtocol)
			got := w.init("id", c.named)
			if got.ErrorCode != c.code || c.code == success && (got.ProducerID != 7 || got.ProducerEpoch != c.epoch) {
				t.Errorf("%+v, want error %d and epoch %d", got, c.code, c.epoch)
			}
			if c.state == Ongoing && c.code == errcode.ConcurrentTransactions {
				w.wantState("id", PrepareAbort, identity{7, n + 1})
			}
		})
	}
}

func TestInitProducerIDOfANewID(t *testing.T) {
	for _, named := range []identity{noIdentity, {7, 3}} {
		w := newWorld(t)
		if got := w.init("id", named); got.ErrorCode != 0 || got.ProducerID != 1001 || got.ProducerEpoch != 0 {
			t.Errorf("%+v: %+v", named, got)
		}
	}
	w := newWorld(t)
	w.noIDs = true
	if got := w.init("id", noIdentity); got.ErrorCode != errcode.CoordinatorLoadInProgress || got.ProducerID != -1 {
		t.Errorf("without producer ids: %+v", got)
	}
	if len(w.ids) > 0 {
		t.Error("the id is known all the same")
	}
}

func TestARepeatedInitProducerIDGetsTheSameAnswer(t *testing.T) {
	w := newWorld(t)
	p := w.producer("id")
	for range 2 {
		if got := w.init("id", p); got.ErrorCode != 0 || got.ProducerEpoch != 1 {
			t.Fatalf("%+v, want epoch 1", got)
		}
	}
	w.producer("id") // of another client
	if got := w.init("id", p); got.ErrorCode != errcode.ProducerFenced {
		t.Errorf("error %d after another client took the id", got.ErrorCode)
	}
}

func TestWrongInitProducerID(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*kmsg.InitProducerIDRequest)
		want   int16
	}{
		"no id":              {func(r *kmsg.InitProducerIDRequest) { r.TransactionalID = new(string) }, errcode.InvalidRequest},
		"epoch without id":   {func(r *kmsg.InitProducerIDRequest) { r.ProducerEpoch = 1 }, errcode.InvalidRequest},
		"no timeout":         {func(r *kmsg.InitProducerIDRequest) { r.TransactionTimeoutMillis = 0 }, errcode.InvalidTransactionTimeout},
		"an hour of timeout": {func(r *kmsg.InitProducerIDRequest) { r.TransactionTimeoutMillis = 3_600_000 }, errcode.InvalidTransactionTimeout},
	} {
		w := newWorld(t)
		req, id := kmsg.NewPtrInitProducerIDRequest(), "id"
		req.TransactionalID, req.TransactionTimeoutMillis = &id, testTimeout
		c.change(req)
		r := w.send(func(token any) Effects { return w.InitProducerID(w.now, token, 5, req) }).(*kmsg.InitProducerIDResponse)
		if r.ErrorCode != c.want || r.ProducerID != -1 || len(w.log) > 0 {
			t.Errorf("%s: %+v, want error %d", name, r, c.want)
		}
	}
}

// Clients never use epoch 32767: after 32766 comes a new producer id.
func TestTheLastEpoch(t *testing.T) {
	w := newWorld(t)
	p := w.bring("id", Ongoing, lastEpoch, newerProtocol)
	got := w.end(5, "id", p, true)
	next := identity{1001, 0}
	if got.ErrorCode != 0 || (identity{got.ProducerID, got.ProducerEpoch}) != next {
		t.Fatalf("%+v, want %+v", got, next)
	}
	w.reload()
	markers := w.markers()
	if len(markers) != 1 || markers[0].MarkerEpoch != fencedEpoch || markers[0].Epoch != lastEpoch || markers[0].ProducerID != p.producerID {
		t.Fatalf("markers %+v", markers)
	}
	w.answer(markers[0], 0)
	w.wantState("id", CompleteCommit, next)
	w.reload()
	if got = w.end(5, "id", p, true); got.ErrorCode != 0 || got.ProducerID != next.producerID {
		t.Errorf("the repeated request gets %+v", got)
	}
	w.bring("id", Empty, lastEpoch, newerProtocol)
	if r := w.init("id", noIdentity); r.ProducerID != 1002 || r.ProducerEpoch != 0 {
		t.Errorf("InitProducerId after the last epoch: %+v", r)
	}
}
