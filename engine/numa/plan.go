package numa

import "slices"

// Place returns a node for each of some threads, given the id of the node that each should run on, or Unknown. A thread gets
// its wish while that node has a CPU for it. The others go where the fewest threads share a CPU. nodes must not be empty.
func Place(nodes []Node, wishes []int) []Node {
	placed, threads := make([]Node, len(wishes)), make([]int, len(nodes))
	for i, id := range wishes {
		if n := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == id }); n >= 0 && threads[n] < len(nodes[n].CPUs) {
			placed[i] = nodes[n]
			threads[n]++
		}
	}
	for i := range placed {
		if placed[i].CPUs != nil {
			continue
		}
		least := 0
		for n := range nodes {
			if (threads[n]+1)*len(nodes[least].CPUs) < (threads[least]+1)*len(nodes[n].CPUs) {
				least = n
			}
		}
		placed[i] = nodes[least]
		threads[least]++
	}
	return placed
}
