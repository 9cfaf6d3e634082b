package replication

import "slices"

// windows is the flow control of one connection. Its streams may end in different shards of the follower, and a shard
// that stalls keeps its batches unacknowledged until they fill the connection's window. So each shard may always use
// an even share of the window, whatever the others have in flight. Less than two windows, and a run for each shard,
// are in flight. Sender.mu guards it.
type windows struct {
	list     []*window
	turn     int // index in list of the shard that sends next
	inflight int // sum over list
}

// window is the part of windows for one shard of the follower.
type window struct {
	shard    int                    // the follower's number for it
	inflight int                    // bytes not acknowledged as received; on the catch-up connection, as stored
	ready    queue[*followerStream] // streams with batches to send
	sparse   queue[*followerStream] // those that go first, because they have sent little and it has arrived
}

// sparseRun is the size up to which a run makes its stream sparse.
const sparseRun = 32 << 10

// push adds a stream that has batches to send.
func (w *window) push(o *followerStream) {
	if o.lastRun <= sparseRun && o.received >= o.next {
		w.sparse.push(o)
	} else {
		w.ready.push(o)
	}
}

// pop removes the next stream. A sparse one that has more to send is not sparse again before its run has arrived, so the others keep their turns.
func (w *window) pop() *followerStream {
	if w.sparse.len() > 0 {
		return w.sparse.pop()
	}
	return w.ready.pop()
}

// waiting returns the number of streams with batches to send.
func (w *window) waiting() int { return w.ready.len() + w.sparse.len() }

// of returns the window of a shard, and creates it if necessary.
func (ws *windows) of(shard int) *window {
	if i := slices.IndexFunc(ws.list, func(w *window) bool { return w.shard == shard }); i >= 0 {
		return ws.list[i]
	}
	w := &window{shard: shard}
	ws.list = append(ws.list, w)
	return w
}

// add changes the bytes in flight to a shard.
func (ws *windows) add(w *window, bytes int) {
	w.inflight += bytes
	ws.inflight += bytes
}

// maySend reports whether a shard has batches to send and room for them. limit is the connection's window.
func (ws *windows) maySend(w *window, limit int) bool {
	return w.waiting() > 0 && (ws.inflight < limit || w.inflight < limit/len(ws.list))
}

// anyMaySend reports whether next would return a window.
func (ws *windows) anyMaySend(limit int) bool {
	return slices.ContainsFunc(ws.list, func(w *window) bool { return ws.maySend(w, limit) })
}

// next returns the shards that may send, one after the other; nil if there is none.
func (ws *windows) next(limit int) *window {
	for range ws.list {
		w := ws.list[ws.turn]
		if ws.turn++; ws.turn == len(ws.list) {
			ws.turn = 0
		}
		if ws.maySend(w, limit) {
			return w
		}
	}
	return nil
}

// ready returns the number of streams with batches to send.
func (ws *windows) ready() (n int) {
	for _, w := range ws.list {
		n += w.waiting()
	}
	return n
}

// allWait reports whether every shard has batches to send. Further batches then make no difference.
func (ws *windows) allWait() bool {
	return len(ws.list) > 0 && !slices.ContainsFunc(ws.list, func(w *window) bool { return w.waiting() == 0 })
}
