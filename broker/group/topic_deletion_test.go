package group

import (
	"fmt"
	"testing"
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
