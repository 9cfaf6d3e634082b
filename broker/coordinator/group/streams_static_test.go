package group

import (
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
)

func (w *streamsWorld) static(id, process, instance string) *runner {
	r := w.runner(id, process)
	r.instance = &instance
	return r
}

func (r *runner) leaveForNow() {
	r.w.t.Helper()
	r.epoch = -2
	r.wantBeat(errcode.None)
	r.restart()
}

func TestStaticStreamsMemberKeepsItsTasksOverARestart(t *testing.T) {
	w := newStreamsWorld(t)
	w.settings.MaxSize = 2
	a, b := w.static("a", "p", "one"), w.runner("b", "q")
	w.settle(a, b)
	had, epoch, left := a.has(), b.epoch, a.epoch
	next := w.static("a2", "p", "one")
	next.wantBeat(errcode.UnreleasedInstanceID)
	a.leaveForNow()
	w.failover(0)
	b.wantBeat(errcode.None)
	next.wantBeat(errcode.None)
	w.settle(next, b)
	if g := w.describeStreams(); next.has() != had || b.epoch != epoch || len(g.Members) != 2 || *g.Members[0].InstanceID != "one" {
		t.Fatalf("runs %q after %q, in the epoch %d after %d: %+v", next.has(), had, b.epoch, epoch, g)
	}
	a.epoch = left
	a.wantBeat(errcode.FencedInstanceID)

	next.leaveForNow() // and returns with its own member id
	w.settle(next, b)
	if next.has() != had || b.epoch != epoch {
		t.Fatalf("runs %q after %q, in the epoch %d after %d", next.has(), had, b.epoch, epoch)
	}
	w.checkLog()
}

func TestTasksOfAStaticStreamsMemberMoveWhenItsSessionEnds(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.static("a", "p", "one"), w.runner("b", "q")
	w.settle(a, b)
	had := b.has()
	a.leaveForNow()
	w.sleep(30 * time.Second)
	if b.wantBeat(errcode.None); b.has() != had {
		t.Fatalf("b runs %q after %q", b.has(), had)
	}
	w.sleep(30 * time.Second)
	w.settle(b)
	equal(t, "tasks", allTasks(b), everything)
	a.epoch = 5
	a.wantBeat(errcode.UnknownMemberID)
}

// The successor runs in another process, which needs a new assignment. The log ends after each record of its join in turn.
func TestCrashWhileAStaticStreamsMemberIsReplaced(t *testing.T) {
	for kept := 0; ; kept++ {
		w := newStreamsWorld(t)
		a, b := w.static("a", "p", "one"), w.runner("b", "q")
		w.settle(a, b)
		a.leaveForNow()
		before := len(w.log)
		next := w.static("a2", "r", "one")
		next.wantBeat(errcode.None)
		if before+kept > len(w.log) {
			return
		}
		w.log = w.log[:before+kept]
		w.failover(0)
		next.restart()
		for range 4 {
			w.sleep(20 * time.Second)
			next.beat()
			b.beat()
		}
		w.settle(next, b)
		if all := allTasks(next, b); all != everything || len(w.describeStreams().Members) != 2 {
			t.Fatalf("with %d records: %q, %+v", kept, all, w.describeStreams())
		}
	}
}
