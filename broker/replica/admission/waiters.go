package admission

import "container/heap"

// streamsShare is how many times the bytes of all connections the streams get together, however many there are of either. It is
// well above the 2 that three replicas need, so that bulk waits at its leader, and not in the lane that light streams use too.
const streamsShare = 6

// waiters orders the flows that wait for a device. queue.mu guards it.
type waiters struct {
	connections, streams line
	due                  int64 // bytes that streams get before the next connection
}

// line has flows that get equal bytes.
type line struct {
	flows byTurn
	clock int64 // place.turn of the last flow that got a turn
}

func (w *waiters) len() int { return len(w.connections.flows) + len(w.streams.flows) }

func (w *waiters) lineOf(f *Flow) *line {
	if f.stream {
		return &w.streams
	}
	return &w.connections
}

func (w *waiters) add(f *Flow) {
	l := w.lineOf(f)
	f.turn = max(f.turn, l.clock)
	heap.Push(&l.flows, f)
}

// next returns the flow whose turn it is. Some flow must wait.
func (w *waiters) next() *Flow {
	if len(w.connections.flows) == 0 || len(w.streams.flows) > 0 && w.due > 0 {
		return w.streams.flows[0]
	}
	return w.connections.flows[0]
}

// remove takes out the result of next, which gets a turn of so many bytes.
func (w *waiters) remove(f *Flow, bytes int64) {
	l := w.lineOf(f)
	heap.Pop(&l.flows)
	l.clock = f.turn
	if f.turn += bytes; f.stream {
		w.due = max(w.due-bytes, 0)
	} else {
		w.due = streamsShare * bytes
	}
}

// byTurn is a heap.Interface.
type byTurn []*Flow

func (h byTurn) Len() int { return len(h) }
func (h byTurn) Less(i, j int) bool {
	return h[i].turn < h[j].turn || h[i].turn == h[j].turn && h[i].since < h[j].since
}
func (h byTurn) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *byTurn) Push(x any)   { *h = append(*h, x.(*Flow)) }
func (h *byTurn) Pop() any {
	last := len(*h) - 1
	f := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return f
}
