package sim

// shards returns the number of the node's shards. With half of the seeds the nodes have one to three, so that replication
// has several lanes, and a lane ends in several shards of the follower.
func (n *node) shards() int {
	if n.w.seed%2 == 1 {
		return 1
	}
	return 1 + int(n.w.seed/2+uint64(n.id))%3
}
