package pace

import (
	"maps"
	"slices"
)

const (
	// slowCommitMillis is the time of a commit below which no disk is slow, and slowWaitMillis the same for the wait for a link.
	slowCommitMillis = 15
	slowWaitMillis   = 100
	// slowRatio is how many times longer than those of its peers the commits of a slow disk take.
	slowRatio = 4
	// A node has no more load than a peer if its bytes are at most loadRatio times the peer's, and loadSlack a second.
	loadRatio = 1.5
	loadSlack = 2 << 20
)

// Suspect reports whether a node's own figures could lead to a Finding, so that it is worth asking the other nodes for theirs.
func (p Pace) Suspect() bool {
	for _, wait := range p.FollowerMillis {
		if wait >= slowWaitMillis {
			return true
		}
	}
	return p.LeastMillis > slowCommitMillis
}

// Diagnose returns the slow disks in the order of their nodes, and then the slow link if there is one.
//
// A disk is slow if Judge says so. A link is slow if producers wait long for followers whose disks do not explain that, and all such waits
// have a node in common.
func Diagnose(paces map[int32]Pace) (found []Finding) {
	var waits []Wait
	ids := slices.Sorted(maps.Keys(paces))
	for _, id := range ids {
		own := paces[id]
		if Judge(paces, id) == Slow {
			found = append(found, Finding{Node: id, Part: Disk, Leader: NoNode, Millis: own.CommitMillis})
		}
		for _, follower := range ids {
			if wait, p := own.FollowerMillis[follower], paces[follower]; wait > 0 && !DiskExplains(wait, p.CommitMillis, p.Busy) {
				waits = append(waits, Wait{Leader: id, Follower: follower, Millis: wait})
			}
		}
	}
	if link, ok := Blame(waits); ok && link.Millis >= slowWaitMillis {
		found = append(found, link)
	}
	return found
}

// Verdict is the judgement of a disk.
type Verdict uint8

// The verdicts.
const (
	// Adequate means that its commits are quick, or not much slower than those of the other nodes.
	Adequate Verdict = iota
	// Loaded means that they are much slower, but that the load may be the cause. A slow disk that catches up looks like that too.
	Loaded
	// Slow means that they are much slower under the same load.
	Slow
)

// Judge compares the disk of a node with those of the other nodes that have commits. It is the only judgement of a disk: a node steps
// back from one that is Slow, and returns to one that is Adequate.
func Judge(paces map[int32]Pace, node int32) Verdict {
	own := paces[node]
	switch {
	case !mostPeers(paces, node, func(peer Pace) bool { return peer.outpaces(own) }):
		return Adequate
	case !mostPeers(paces, node, func(peer Pace) bool { return peer.outpaces(own) && peer.asLoadedAs(own) }):
		return Loaded
	}
	return Slow
}

// Usual returns the time of a peer's commits that a node which has stepped back is judged by, from the last result and the peer's
// present CommitMillis. It stays when the peer is idle, and when its commits get a little longer because the step back lets more load
// through. Otherwise a disk that is as slow as before would return, and slow the producers again.
func Usual(was, is float64) float64 {
	if was > 0 && is <= slowCommitMillis && (is == 0 || is > was) {
		return was
	}
	return is
}

// mostPeers reports whether more than half of the other nodes that have commits match.
func mostPeers(paces map[int32]Pace, node int32, match func(Pace) bool) bool {
	matching, all := 0, 0
	for id, p := range paces {
		if id == node || p.CommitMillis == 0 {
			continue
		}
		if all++; match(p) {
			matching++
		}
	}
	return 2*matching > all
}

// outpaces reports whether the commits of another disk have taken long in every second, and much longer than those of this one. The ratio
// excludes an overload of all disks.
func (p Pace) outpaces(slow Pace) bool {
	return slow.LeastMillis > max(slowCommitMillis, slowRatio*p.CommitMillis)
}

// asLoadedAs reports whether a disk has about as much load as another, and room for more. The bytes exclude a hot partition, a replay, a
// catch-up and compaction. The room excludes disks that are all nearly full, where the whole queue forms at the one that is a little slower.
func (p Pace) asLoadedAs(slow Pace) bool {
	return slow.WALRate <= loadRatio*p.WALRate+loadSlack && slow.Rate <= loadRatio*p.Rate+loadSlack && p.couldCarry(2*slow.Rate)
}

// couldCarry reports whether a disk has shown that it could serve so many bytes a second. The estimate of its rate counts only while it
// has no queue.
func (p Pace) couldCarry(rate float64) bool {
	unqueued := p.Busy < 0.5 || p.CommitMillis < slowCommitMillis/2.0
	return p.WALRate >= rate*p.Busy || unqueued && p.DeviceRate >= rate
}
