package pace

// Wait is the time for which a leader's records wait for one follower after its own flush.
type Wait struct {
	Leader, Follower int32
	Millis           float64
}

// standsOut is how many times longer than a quick wait the longest one is at least.
const standsOut = 3

// Blame returns the link that all long waits have in common: that of a follower for which several leaders wait, that of a leader which
// waits for several followers, or that between two nodes. It returns false if there are no waits, or nothing is common to the long ones.
func Blame(waits []Wait) (link Finding, ok bool) {
	var worst Wait
	for _, w := range waits {
		if w.Millis > worst.Millis {
			worst = w
		}
	}
	leader, follower := worst.Millis > 0, worst.Millis > 0
	for _, w := range waits {
		if standsOut*w.Millis > worst.Millis {
			leader, follower = leader && w.touches(worst.Leader), follower && w.touches(worst.Follower)
		}
	}
	link = Finding{Node: worst.Follower, Part: Link, Leader: NoNode, Millis: worst.Millis}
	switch {
	case leader && follower:
		link.Leader = worst.Leader
	case leader:
		link.Node = worst.Leader
	}
	return link, leader || follower
}

func (w Wait) touches(node int32) bool { return w.Leader == node || w.Follower == node }

// DiskExplains reports whether a follower's disk can be the cause of a wait for it: a few of its commits take that long, or they are slow
// and leave the disk no rest, so that records queue before it.
func DiskExplains(waitMillis, commitMillis, busy float64) bool {
	return slowRatio*commitMillis >= waitMillis || commitMillis > slowCommitMillis && busy >= 0.5
}
