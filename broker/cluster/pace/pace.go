package pace

import "fmt"

// Pace is what a node has measured in the last few seconds. A node with several data directories describes the slowest one. Nodes send
// it to each other, so its fields keep their names.
type Pace struct {
	// CommitMillis is the mean time of a commit of any size, or 0 if there was none.
	CommitMillis float64
	// LeastMillis is that of the quickest second, without the delay that busy event loops explain. It is 0 if a second had no commit.
	LeastMillis float64
	// Busy is the share of the time in which a commit was in flight.
	Busy float64
	// WALRate is the bytes a second of commits, and Rate those of all reads and writes.
	WALRate, Rate float64
	// DeviceRate is the estimate of the bytes a second that the device can serve, or 0. It is a guess until the device has been full.
	DeviceRate float64
	// FollowerMillis has the time for which a produce request has kept waiting for each follower, after the leader's own flush.
	FollowerMillis map[int32]float64
	// Lagging has the followers that lag by seconds now, although they are in an ISR. A node of 0.8.0 names none.
	Lagging []int32
}

// Part is a part of a node that can be slow.
type Part string

// The parts. A node that lacks the CPU time to replicate looks like a slow Link.
const (
	Disk Part = "disk"
	Link Part = "link"
)

// NoNode is the Leader of a Finding that concerns one node.
const NoNode int32 = -1

// Finding names a slow part. Nodes send it to each other, so its fields keep their names.
type Finding struct {
	Node int32 `json:"node"`
	Part Part  `json:"part"`
	// Leader is the other end of a link if only one pair of nodes is slow, so that the fault may be at either end. Otherwise it is NoNode.
	Leader int32 `json:"leader"`
	// Millis is the time of a commit on a disk, or the wait of a produce request for a link.
	Millis float64 `json:"ms"`
}

// String names the part, such as "the disk of node 3".
func (f Finding) String() string {
	if f.Leader != NoNode {
		return fmt.Sprintf("the link from node %d to node %d", f.Leader, f.Node)
	}
	return fmt.Sprintf("the %s of node %d", f.Part, f.Node)
}
