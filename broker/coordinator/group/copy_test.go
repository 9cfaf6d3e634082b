package group

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

// testMirrors has the copied topics, with true for those whose offsets follow the source.
type testMirrors map[string]bool

func (m testMirrors) Copied(topic string) bool   { _, ok := m[topic]; return ok }
func (m testMirrors) Followed(topic string) bool { return m[topic] }

func newMirrorWorld(t fataler) (*consumerWorld, testMirrors) {
	w, mirrors := newShareWorld(t), testMirrors{"t": true, "u": true}
	w.cfg.Mirrors = func() Mirrors { return mirrors }
	w.failover(0)
	return w, mirrors
}

// read returns offsets by partition, as they are read at the source now.
func (w *consumerWorld) read(group, topic string, offsets ...int64) SourceOffsets {
	c := SourceOffsets{Group: group, Topic: topic, TopicID: idOf(topic), Share: group == "queue", ReadAt: w.now, Complete: true}
	for p, o := range offsets {
		c.Offsets = append(c.Offsets, SourceOffset{Partition: int32(p), Offset: o, Metadata: "note"})
	}
	return c
}

func (w *consumerWorld) copy(c SourceOffsets) *CopyResult {
	token := w.newToken()
	w.take(w.s.CopyOffsets(w.now, token, []SourceOffsets{c}))
	return response[*CopyResult](w.world, token)
}

func (w *consumerWorld) wantCopy(c SourceOffsets, outcome CopyOutcome, offsets ...int64) {
	w.t.Helper()
	r := w.copy(c)
	var have []int64
	for _, p := range w.s.Positions(c.Group, c.Topic) {
		have = append(have, p.Offset)
	}
	if r.Code != errcode.None || r.Outcomes[0] != outcome || !slices.Equal(have, offsets) {
		w.t.Fatalf("copy of %+v: %+v with offsets %v, want outcome %d with %v", c, r, have, outcome, offsets)
	}
}

func TestCopiedOffsetsFollowTheSource(t *testing.T) {
	w, _ := newMirrorWorld(t)
	w.wantCopy(w.read("g", "t", 10, 20), Copied, 10, 20)
	if o, _ := w.s.offsets.get(offsetKey{"g", "t", 0}); o.leaderEpoch != -1 || o.metadata != "note" {
		t.Errorf("%+v", o)
	}
	w.wantCopy(w.read("g", "t", 3, 20), Copied, 3, 20)
	equal(t, "records for one changed offset", len(w.last.Records), 1)
	w.failover(0)
	w.wantCopy(w.read("g", "t", 3, 20), Copied, 3, 20)
	equal(t, "records for no change", len(w.last.Records), 0)
}

func TestACopyNeverReplacesACommit(t *testing.T) {
	for name, commit := range map[string]func(w *consumerWorld){
		"plain": func(w *consumerWorld) { w.commit("g", "t", 0, 15) },
		"in a transaction": func(w *consumerWorld) {
			w.txnCommit(txn(7, 0), "g", "t", 0, 15)
			w.wantCopy(w.read("g", "t", 11, 20), CopyConflict, 10, 20)
			w.endTxn(txn(7, 0), true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newMirrorWorld(t)
			w.wantCopy(w.read("g", "t", 10, 20), Copied, 10, 20)
			commit(w)
			for range 2 {
				w.wantCopy(w.read("g", "t", 10, 20), CopyMoved, 15, 20)
				w.wantCopy(w.read("g", "t", 15, 20), CopyMoved, 15, 20) // the source was reset to the offsets here
				w.wantCopy(w.read("g", "t", 10, 21), CopyConflict, 15, 20)
				w.wantCopy(w.read("g", "t", 10, 20, 0), CopyConflict, 15, 20)
				w.wantCopy(w.read("g", "u", 5), Copied, 5) // a topic that is mirrored later
				w.failover(0)
			}
		})
	}
}

func TestDeletingAMovedGroupResumesItsCopy(t *testing.T) {
	for name, remove := range map[string]func(w *consumerWorld){
		"group":   func(w *consumerWorld) { w.deleteGroup("g") },
		"offsets": func(w *consumerWorld) { w.deleteOffset("g", "t", 0) },
		"expiry":  func(w *consumerWorld) { w.sleep(8 * 24 * time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newMirrorWorld(t)
			w.commit("g", "t", 0, 15)
			remove(w)
			w.failover(0)
			w.wantCopy(w.read("g", "t", 99), Copied, 99)
		})
	}
}

func TestAMoveWithoutOffsetsEnds(t *testing.T) {
	w, _ := newMirrorWorld(t)
	w.txnCommit(txn(7, 0), "g", "t", 0, 15)
	w.endTxn(txn(7, 0), false)
	w.sleep(time.Hour)
	w.wantCopy(w.read("g", "t", 9), Copied, 9)
}

func TestARefusedCommitMovesNothing(t *testing.T) {
	w, _ := newMirrorWorld(t)
	w.reject = errcode.NotEnoughReplicas
	w.commit("g", "t", 0, 15)
	w.reject = errcode.NotEnoughReplicas
	equal(t, "code of a refused copy", w.copy(w.read("g", "t", 8)).Code, errcode.CoordinatorNotAvailable)
	equal(t, "groups", len(w.s.GroupIDs()), 0)
	w.wantCopy(w.read("g", "t", 9), Copied, 9)
}

func TestALateCopyDoesNotReplaceANewerOne(t *testing.T) {
	w, _ := newMirrorWorld(t)
	late := w.read("g", "t", 10, 20)
	w.sleep(time.Second)
	w.wantCopy(w.read("g", "t", 12), Copied, 12)
	w.wantCopy(late, Copied, 12, 20)
	w.failover(0)
	equal(t, "code at the next coordinator", w.copy(late).Code, errcode.CoordinatorLoadInProgress)
}

func TestCopiedOffsetsExpireOnlyAfterTheMirror(t *testing.T) {
	const day = 24 * time.Hour
	w, mirrors := newMirrorWorld(t)
	w.wantCopy(w.read("g", "t", 10), Copied, 10)
	w.sleep(30 * day)
	mirrors["t"] = false
	w.sleep(6 * day)
	equal(t, "offset of a quiet group", w.committed("g", "t", 0), 10)
	w.sleep(2 * day)
	equal(t, "offset after the retention time", w.committed("g", "t", 0), -1)
}

func TestShareGroupsMoveWithTheirFirstAcknowledgement(t *testing.T) {
	w, _ := newMirrorWorld(t)
	w.wantCopy(w.read("queue", "t", 10, 20), Copied, 10, 20)
	w.wantCopy(w.read("queue", "t", 5, 20), Copied, 5, 20)
	w.shareBeat(0, "queue", "m", 0, "t")
	next := *w.loadShare(0, 0)
	w.wantCopy(w.read("queue", "t", 6, 20), Copied, 5, 20) // a leader has the state
	w.wantCopy(w.read("queue", "u", 1), Copied, 1)
	next.Write++
	w.saveShare(0, 0, next)
	equal(t, "moved without an acknowledgement", w.s.Moved("queue", "t"), false)
	next.Write, next.Start = next.Write+1, 8
	w.saveShare(0, 0, next)
	w.sleep(time.Hour)
	w.failover(0)
	w.wantCopy(w.read("queue", "t", 5, 20), CopyMoved, 8, 20)
	w.wantCopy(w.read("queue", "t", 6, 20), CopyConflict, 8, 20)

	w.commit("g", "u", 0, 1)
	other := w.read("g", "t", 3)
	other.Share = true
	w.wantCopy(other, CopyOtherType)
}

func TestTheRecordOfAMove(t *testing.T) {
	w, mirrors := newMirrorWorld(t)
	delete(mirrors, "u")
	w.commit("g", "u", 0, 1)
	equal(t, "records of a commit in an ordinary topic", len(w.last.Records), 1)

	c := w.read("g", "t", 300, 0, 1<<40)
	c.Offsets = slices.Delete(c.Offsets, 1, 2)
	w.copy(c)
	w.commit("g", "t", 0, 301)
	id, r := idOf("t"), w.last.Records[0]
	equal(t, "key", hex.EncodeToString(r.Key), "03e9"+"000167"+"000174")
	equal(t, "value", hex.EncodeToString(r.Value), "0000"+hex.EncodeToString(id[:])+"04"+"d804"+"01"+"808080808040"+"00")
	for n := range len(r.Value) {
		if _, err := record.DecodeValue(record.Key{Kind: record.KindMove}, r.Value[:n]); err == nil {
			t.Errorf("the first %d bytes were decoded", n)
		}
	}
	w.commit("g", "t", 0, 302)
	equal(t, "records of the next commit", len(w.last.Records), 1)
}
