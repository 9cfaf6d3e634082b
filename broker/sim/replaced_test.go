package sim

import (
	"testing"
	"time"

	"millrace/broker/coordinator/share"
	"millrace/broker/coordinator/share/delivery"
	"millrace/broker/replica"
)

// TestLeaderThatIsCutOffGivesOutNoRecords: members that still reach it would get records of their share group that others are done with, for
// as long as the network is split.
func TestLeaderThatIsCutOffGivesOutNoRecords(t *testing.T) {
	w := newWorld(1, false)
	w.plan = plan{
		nodes: 3, lag: replica.Lag{Time: time.Second}, controller: w.plan.controller, recordBytes: 20, groups: true,
		topics: []*topicPlan{{name: "t", partitions: 1, rf: 3, minISR: 2}},
	}
	w.begin()
	until := func(what string, ok func() bool) {
		t.Helper()
		if !w.until(30*time.Second, ok) {
			t.Fatalf("not in time: %s %s", what, w.describe())
		}
	}
	page := w.ledger.named("t", 0)
	old := w.node(w.ledger.image(page).Leader)
	q, code := old.shares.Queue(w.groups.sharers.id, share.Place{Topic: page.topicID})
	if code != codeNone {
		t.Fatalf("error code %d", code)
	}
	until("the state of the group", func() bool { _, ok := q.Position(); return ok })
	for _, n := range w.nodes {
		if n != old {
			w.block(n.id, old.id)
			w.block(old.id, n.id)
		}
	}
	until("another leader", func() bool { return w.ledger.image(page).Leader != old.id })
	if _, leads := old.replica(page).LeaderEpoch(); !leads {
		t.Fatal("the old leader has heard of the new one")
	}
	if _, got, code := q.Acquire(delivery.Want{Member: "m", Records: 10, Bytes: 1 << 20}); code != codeNotLeader || len(got) > 0 {
		t.Errorf("it gives out %v, error code %d", got, code)
	}
}
