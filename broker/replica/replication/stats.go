package replication

// LinkStats are the counters of one connection of a lane.
type LinkStats struct {
	Connected     bool
	Connects      uint64
	Streams       int // of partitions, open or in a back-off
	Open          int // open ones
	BytesSent     uint64
	FramesSent    uint64
	BytesInFlight int // batches not acknowledged as received; on the catch-up connection, as stored
}

// LaneStats are the counters of one lane.
type LaneStats struct {
	Peer          int32
	Tail, CatchUp LinkStats
}

// Stats returns the counters of every lane, oldest first.
func (n *Node) Stats() []LaneStats {
	lanes := n.Lanes()
	all := make([]LaneStats, 0, len(lanes))
	for _, l := range lanes {
		all = append(all, LaneStats{Peer: l.Peer, Tail: l.Tail.stats(), CatchUp: l.CatchUp.stats()})
	}
	return all
}

func (s *Sender) stats() LinkStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return LinkStats{
		Connected: s.connected, Connects: s.connects, Streams: len(s.mine), Open: len(s.streams), BytesSent: s.sentBytes,
		FramesSent: s.sentCount, BytesInFlight: s.windows.inflight,
	}
}
