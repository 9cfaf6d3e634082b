package group

import (
	"strings"
	"testing"

	"millrace/broker/protocol/errcode"
)

// limitedWorld has room for two members with 4,000 bytes of metadata.
func limitedWorld(t *testing.T) *world {
	cfg := newWorld(t).cfg
	cfg.BytesMax = 10_000
	return newWorldWith(t, cfg)
}

func sized(n int) joinOption {
	return protocols("range", strings.Repeat("x", n), "sticky", strings.Repeat("x", n))
}

func TestAMemberBeyondTheGroupsBytesIsRefused(t *testing.T) {
	w := limitedWorld(t)
	w.wantJoin(w.join("new", sized(10_000)), errcode.GroupMaxSizeReached)
	w.wantState("new", Dead)

	ids := w.stable("g", 2, sized(4000))
	for _, form := range []joinOption{version(3), version(9), instance("static")} {
		w.wantJoin(w.join("g", form, sized(4000)), errcode.GroupMaxSizeReached)
	}
	w.wantJoin(w.join("g", memberID(ids[1]), sized(4000)), errcode.None)
	w.wantState("g", Stable)

	w.wantJoin(w.join("g", memberID(ids[1]), sized(6000)), errcode.GroupMaxSizeReached)
	w.wantState("g", PreparingRebalance)
	other := w.join("g", version(3), sized(4000))
	if leader := w.joined(w.join("g", memberID(ids[0]), sized(4000))); len(leader.Members) != 2 || w.joined(other).Generation != leader.Generation {
		t.Errorf("the room of the refused member is not used: %d members", len(leader.Members))
	}
}

func TestARestartedStaticMemberNeedsNoFurtherRoom(t *testing.T) {
	w := limitedWorld(t)
	token := w.join("g", instance("a"), sized(9000))
	w.sleep(w.cfg.InitialRebalanceDelay)
	w.settle("g", []int{token})
	for range 3 {
		w.wantJoin(w.join("g", instance("a"), sized(9000)), errcode.None)
	}
}

func TestAssignmentsBeyondTheGroupsBytesAreRefused(t *testing.T) {
	w := limitedWorld(t)
	first, second := w.join("g", version(3)), w.join("g", version(3))
	w.sleep(2 * w.cfg.InitialRebalanceDelay)
	leader, follower := w.joined(first), w.joined(second)
	waiting, large := w.sync("g", follower.MemberID, follower.Generation), strings.Repeat("x", 5001)
	w.wantSync(w.sync("g", leader.MemberID, leader.Generation, assign(leader.MemberID, large, follower.MemberID, large)), errcode.GroupMaxSizeReached, "")
	w.wantSync(waiting, errcode.GroupMaxSizeReached, "")
	w.wantState("g", PreparingRebalance)
}
