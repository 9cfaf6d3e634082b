package replication

import (
	"maps"
	"slices"
)

// ReviewAsides makes the streams that this broker follows call NodeOptions.StaysOut again, and tell their leaders of a change. Otherwise
// they do so only with their next acknowledgement. It does not block.
func (n *Node) ReviewAsides() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for r := range n.receivers {
		r.again.Store(true)
		r.imageChanged()
	}
}

// staysOut reports whether the leader of a stream must keep this replica out of the ISR.
func (r *Receiver) staysOut(in *leaderStream) bool {
	return r.n.o.StaysOut != nil && r.n.o.StaysOut(in.key)
}

// acknowledgeChanged queues an acknowledgement of each stream for which staysOut has changed.
func (r *Receiver) acknowledgeChanged() {
	for _, number := range slices.Sorted(maps.Keys(r.streams)) {
		if in := r.streams[number]; (in.state == taking || in.state == stalled) && r.staysOut(in) != in.aside {
			r.acknowledge(in, true)
		}
	}
}

// appendAside appends a msgAside if staysOut has changed. An acknowledgement must follow, with which it takes effect.
func (r *Receiver) appendAside(b []byte, in *leaderStream) []byte {
	if r.staysOut(in) == in.aside {
		return b
	}
	m := message{kind: msgAside, stream: in.stream}
	if in.aside = !in.aside; in.aside {
		m.aside = 1
	}
	return appendMessage(b, &m)
}
