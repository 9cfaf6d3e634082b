package group

import (
	"fmt"
	"testing"

	"millrace/broker/protocol/errcode"
)

func TestDeletingATopicDeletesItsOffsetsInOpenTransactions(t *testing.T) {
	w := newWorld(t)
	open := txn(1, 0)
	w.txnCommit(open, "g", "t", 0, 7)
	w.txnCommit(open, "g", "kept", 0, 5)
	w.deleteTopics("t")
	w.wantOffset("deleted", -1)
	w.endTxn(open, true)
	w.wantOffset("committed", -1)
	for name, x := range map[string]*world{"running": w, "reloaded": w.reloaded()} {
		if topics := x.s.offsets.topics("g"); len(topics) != 1 || x.stableOffset("g", "kept", 0) != 5 {
			t.Errorf("%s: the group has offsets for %v", name, topics)
		}
	}
}

func TestATransactionThatCommitsDuringADeletionLeavesNoOffset(t *testing.T) {
	w := newWorld(t)
	open := txn(1, 0)
	for partition := range int32(sweepRecordsMax + 1) {
		w.txnCommit(open, "g", "t", partition, 7)
	}
	d := NewTopicDeletion([]string{"t"})
	if w.take(w.s.DeleteTopics(d)); d.Done() {
		t.Fatal("the deletion took one step")
	}
	w.endTxn(open, true)
	for !d.Done() {
		w.take(w.s.DeleteTopics(d))
	}
	if topics := w.s.offsets.topics("g"); len(topics) > 0 {
		t.Errorf("the group has offsets for %v", topics)
	}
}

func TestADeletionVisitsOnlyTheGroupsOfItsTopics(t *testing.T) {
	w := newWorld(t)
	for i := range sweepVisitsMax {
		w.s.offsets.put(offsetKey{fmt.Sprint("other-", i), "kept", 0}, offset{})
	}
	w.s.offsets.put(offsetKey{"g", "t", 0}, offset{})
	d := NewTopicDeletion([]string{"t"})
	if e := w.s.DeleteTopics(d); !d.Done() || len(e.Records) != 1 {
		t.Errorf("the first step wrote %d records and left %d groups", len(e.Records), len(d.groups))
	}
	if left := w.s.offsets.readers; len(left) != 1 || len(left["kept"]) != sweepVisitsMax {
		t.Errorf("%d topics have readers", len(left))
	}
}

func TestOffsetsGoWithATopicWhoseDeletionTheCoordinatorMissed(t *testing.T) {
	for _, cause := range []string{"failover", "refused step"} {
		ids := map[string][16]byte{"t": {1}, "pending": {2}, "kept": {3}, "new": {4}}
		cfg := DefaultConfig()
		cfg.TopicID = func(topic string) [16]byte { return ids[topic] }
		w := newWorldWith(t, cfg)
		for _, topic := range []string{"t", "kept", "new"} {
			w.commitAll("g", topic, sweepRecordsMax+1)
		}
		open := txn(1, 0)
		w.txnCommit(open, "g", "pending", 0, 7)
		delete(ids, "t")
		delete(ids, "pending")
		if cause == "failover" {
			delete(ids, "new") // the next coordinator hears of this topic a moment later
			w = w.reloaded()
			ids["new"] = [16]byte{4}
		} else {
			w.reject = errcode.CoordinatorNotAvailable
			w.deleteTopics("t", "pending")
		}
		w.sleep(refusedDeletionsDelay)
		w.endTxn(open, true)
		equal(t, "topics after a "+cause, fmt.Sprint(w.reloaded().s.offsets.topics("g")), "[kept new]")
	}
}
