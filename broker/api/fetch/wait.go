package fetch

import "time"

// freePartitions is the number of partitions with which a request may always wait, without counting in Handler.waiting.
const freePartitions = 16

// pauseMax limits the pause that takes the place of a wait, during which new records do not reach the client. It is the default
// of fetch.max.wait.ms.
const pauseMax = 500 * time.Millisecond

// wait waits until a partition marks its entry, a download or a diskRead ends, max.wait is over or another request arrives on the connection.
func (r *fetchRequest) wait() {
	left := r.deadline().Sub(r.handler.o.Clock.Now())
	if left <= 0 || r.conn.Pressed() || r.env.Draining() || !r.charge(left) {
		r.expired = true
		r.try()
		return
	}
	for i := range r.parts {
		if p := &r.parts[i]; p.part != nil && !r.register(p) {
			r.marks.mark(p.entry)
		}
	}
	r.state.Store(stateWaiting)
	// A mark, the shutdown or the end of a download may have come before the request could be woken.
	if !r.marks.await(r) || r.env.Draining() || r.downloads.Arrived() {
		r.Progressed()
	}
	r.conn.StartWait(left, r.starved && r.disks.waits, expiry{r})
}

// charge counts the partitions of a request that wants to wait for some time. It returns false if too many are waiting. The request
// then gets its response at once, and its connection pauses instead, which takes no memory and keeps the client from spinning.
func (r *fetchRequest) charge(wait time.Duration) bool {
	h, n := r.handler, int64(len(r.parts))
	if n == r.counted || n <= freePartitions {
		return true
	}
	r.uncharge()
	if r.charged = h.waiting.add(r.client.Loop, n); r.charged != uncharged {
		r.counted = n
		return true
	}
	r.pause = min(wait, pauseMax)
	if h.crowded.Allow(h.o.Clock.Now()) {
		h.o.Logger.Warn("waiting Fetch requests have too many partitions: some consumers get new records up to half a second late; the limit grows with the broker's memory",
			"limit", h.o.HeldPartitionsMax)
	}
	return false
}

func (r *fetchRequest) uncharge() {
	r.handler.waiting.remove(r.client.Loop, r.counted, r.charged)
	r.counted, r.charged = 0, uncharged
}

// deadline returns when the wait of a request ends.
func (r *fetchRequest) deadline() time.Time { return r.downloads.Deadline(r.dead, r.starved) }

// Progressed implements replica.ProgressWaiter. It may be called on any thread and repeatedly; only the first call wakes
// the request.
func (r *fetchRequest) Progressed() {
	if r.state.CompareAndSwap(stateWaiting, stateBusy) {
		r.conn.Defer(r)
	}
}

// expiry ends the wait of a request when max.wait is over.
type expiry struct{ r *fetchRequest }

// Run implements netpoll.Task.
func (e expiry) Run() {
	e.r.expired = true
	e.r.Progressed()
}
