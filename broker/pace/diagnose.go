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
// A disk is slow if its commits have taken long in every second, and most nodes that have commits outpace it. A link is slow if producers
// wait long for followers whose disks do not explain that, and all such waits have a node in common.
func Diagnose(paces map[int32]Pace) (found []Finding) {
	var waits []Wait
	ids := slices.Sorted(maps.Keys(paces))
	for _, id := range ids {
		own := paces[id]
		if own.LeastMillis > slowCommitMillis && mostPeers(paces, id, func(peer Pace) bool { return peer.outpaces(own) }) {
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

// Recovered reports whether a disk that was slow has commits again, and they are clearly quick or about as quick as those of most peers.
// Its load does not count, because a slow disk that catches up writes more than its peers.
func Recovered(paces map[int32]Pace, node int32) bool {
	own := paces[node]
	quick := own.CommitMillis < slowCommitMillis*2/3 && own.Busy < 0.5
	return own.CommitMillis > 0 && (quick || mostPeers(paces, node, func(peer Pace) bool { return own.CommitMillis <= slowRatio/2*peer.CommitMillis }))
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

// outpaces reports whether a disk is much quicker than another although it has about as much load. The ratio of the times excludes an
// overload of all disks. The bytes exclude a hot partition, a replay, a catch-up and compaction. The room excludes disks that are all
// nearly full, where the whole queue forms at the one that is a little slower.
func (p Pace) outpaces(slow Pace) bool {
	asLoaded := slow.WALRate <= loadRatio*p.WALRate+loadSlack && slow.Rate <= loadRatio*p.Rate+loadSlack
	return slowRatio*p.CommitMillis < slow.LeastMillis && asLoaded && p.couldCarry(2*slow.Rate)
}

// couldCarry reports whether a disk has shown that it could serve so many bytes a second. The estimate of its rate counts only while it
// has no queue.
func (p Pace) couldCarry(rate float64) bool {
	unqueued := p.Busy < 0.5 || p.CommitMillis < slowCommitMillis/2.0
	return p.WALRate >= rate*p.Busy || unqueued && p.DeviceRate >= rate
}
