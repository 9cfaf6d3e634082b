package check

import (
	"slices"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/quota"
	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

func TestSmallRequestsStayOnTheLoopUntilItsTurnIsSpent(t *testing.T) {
	w := newWorld(1, 1<<30)
	busy, other := w.connect(), w.connect()
	for busy.sent < 10_000 && !w.pool.hasWork() {
		w.send(busy, "fast")
	}
	w.send(other, "cheap", "trusted")
	w.turn.End()
	w.send(other, "fast")
	if busy.appended < 100 || busy.appended != busy.sent-1 || other.appended != 3 {
		t.Errorf("the loop has checked %d of %d batches, and then %d of 3", busy.appended, busy.sent, other.appended)
	}
	must.OK(t, w.finish(busy, other))
}

func TestCheckersShareOneConnectionAndServeAllInTurn(t *testing.T) {
	w := newWorld(1, 1<<30)
	bulk, small := w.connect(), w.connect()
	w.send(bulk, slices.Repeat([]string{"slow"}, 10)...) // nine of them fill a visit
	w.send(bulk, "slow")
	w.send(small, "slow")
	w.send(small, "slow")
	for i, want := range append(slices.Repeat([]*client{bulk}, 9), small, bulk, small, bulk) {
		if w.running = append(w.running, w.pool.take()); w.running[i].job.line != want.line {
			t.Errorf("share %d belongs to the other connection", i)
		}
	}
	must.OK(t, w.finish(bulk, small))
}

func TestReadingAheadIsBounded(t *testing.T) {
	w := newWorld(1, 800<<10)
	bulk, small := w.connect(), w.connect()
	for bulk.sent < 100 && !bulk.paused {
		w.send(bulk, "slow")
	}
	if w.send(small, "fast"); bulk.sent != 4 || small.paused {
		t.Errorf("%d requests of 30 KiB wait in 100 KiB; another connection is paused: %t", bulk.sent, small.paused)
	}
	must.OK(t, w.finish(bulk, small))
}

func TestCopiesThatAreMadeAheadAreBounded(t *testing.T) {
	w := newWorld(1, 800<<10)
	c := w.connect()
	w.send(c, slices.Repeat([]string{"recompressed"}, 100)...)
	var most int64
	for w.step() {
		most = max(most, w.pool.resultBytes.Load())
	}
	if most < 100<<10 || most > 140<<10 {
		t.Errorf("copies of 30 KiB have taken %d bytes of 100 KiB", most)
	}
	must.OK(t, w.finish(c))
}

func TestAClosedPoolRefusesWithARetriableError(t *testing.T) {
	w := newWorld(1, 1<<30)
	w.pool.Close()
	c := w.connect()
	if w.send(c, "slow"); len(w.posted) != 1 || c.line.first.ahead[0].Code != errcode.NotLeaderOrFollower {
		t.Errorf("%d requests have returned, with error %d", len(w.posted), c.line.first.ahead[0].Code)
	}
}

func TestTheTimeOfCheckersCountsAgainstTheRequestQuota(t *testing.T) {
	w, now := newWorld(1, 1<<30), time.UnixMilli(arrival)
	w.pool.clock = request.NewClock(func() time.Time { now = now.Add(time.Second); return now })
	quotas := quota.New(quota.DefaultWindow, quota.DefaultWindow)
	quotas.Set(quota.Entity{User: quota.Named("u")}, map[quota.Kind]float64{quota.RequestTime: 1})
	c, payer := w.connect(), quotas.Of(nil, "u", nil, 0)
	w.send(c, "slow")
	c.line.first.Sender.Payer = payer
	must.OK(t, w.finish(c))
	if payer.Overtime(w.pool.clock.Elapsed()) == 0 {
		t.Error("a check of one second is not throttled")
	}
}

func TestAnUnauthorizedTransactionIsNotDecompressed(t *testing.T) {
	raw := built(batch.None, 1, arrival, nil)
	raw[22] |= 0x10 | byte(batch.Zstd) // transactional, and no valid zstd
	clear(raw[43:57])                  // the producer's id, epoch and sequence
	batch.SetMaxTimestamp(raw, arrival)
	for may, want := range map[bool]int16{false: errcode.TransactionalIDAuthorizationFailed, true: errcode.InvalidRecord} {
		var b Batch
		b.begin(0, raw, samples()["cheap"].topic)
		if b.checkFully(&Sender{Version: 9, MayTransact: may}); b.Code != want || !b.HeaderValid {
			t.Errorf("authorized %t: error %d, want %d", may, b.Code, want)
		}
	}
}
