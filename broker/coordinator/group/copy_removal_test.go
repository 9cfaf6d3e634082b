package group

import (
	"testing"
	"time"
)

// readAll is read for a response that covers two partitions.
func (w *consumerWorld) readAll(group, topic string, offsets ...int64) SourceOffsets {
	w.sleep(time.Second)
	c := w.read(group, topic, offsets...)
	c.Covered = 2
	return c
}

func TestOffsetsThatTheSourceNoLongerHasAreRemoved(t *testing.T) {
	for _, id := range []string{"g", "queue"} {
		w, _ := newMirrorWorld(t)
		w.wantCopy(w.readAll(id, "t", 10, 20), Copied, 10, 20)
		w.wantCopy(w.readAll(id, "u", 5), Copied, 5)
		unstable := w.readAll(id, "t")
		unstable.Complete = false
		w.wantCopy(unstable, Copied, 10, 20)
		w.wantCopy(w.readAll(id, "t", 10), Copied, 10)
		late := w.readAll(id, "t", 10)
		w.wantCopy(w.readAll(id, "t"), Copied)
		w.wantCopy(late, Copied)
		equal(t, "groups while one topic is left", len(w.s.GroupIDs()), 1)
		w.wantCopy(w.readAll(id, "u"), Copied)
		equal(t, "groups", len(w.s.GroupIDs()), 0)
		w.failover(0)
		equal(t, "groups at the next coordinator", len(w.s.GroupIDs()), 0)
	}
}

func TestAGroupThatIsAtWorkHereKeepsItsOffsets(t *testing.T) {
	w, _ := newMirrorWorld(t)
	w.commit("g", "t", 0, 15)
	w.wantCopy(w.readAll("g", "t"), CopyMoved, 15)
	w.wantCopy(w.readAll("queue", "t", 10, 20), Copied, 10, 20)
	w.shareBeat(0, "queue", "m", 0, "t")
	w.wantCopy(w.readAll("queue", "t"), Copied, 10, 20)
}

func TestAnOffsetThatIsNotCopiedAsItIsPassesForNoCommit(t *testing.T) {
	w, _ := newMirrorWorld(t)
	beyond := w.readAll("g", "t", 5000)
	beyond.Offsets, beyond.Beyond = nil, beyond.Offsets
	w.wantCopy(beyond, Copied)
	w.commit("g", "t", 0, 3)
	w.failover(0)
	w.wantCopy(w.readAll("g", "t", 5000), CopyMoved, 3) // the source's log has grown
	lowered := w.readAll("g", "t", 90)
	lowered.Offsets[0].Lowered = 4910
	w.wantCopy(lowered, CopyMoved, 3)
	w.wantCopy(w.readAll("g", "t", 5001), CopyConflict, 3)
}
