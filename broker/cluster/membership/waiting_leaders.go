package membership

import (
	"sync"
	"time"

	"millrace/broker/cluster/compare"
)

// longComparison is the time after which a comparison counts as a wait for an absent node or disk.
const longComparison = time.Second

// waitingLeaders knows the partitions whose elected replica waits on another broker. The metadata shows a leader for them, but no follower
// can rejoin the ISR, and the wait may have no end. The sign is that the elected replica repeats its question.
type waitingLeaders struct {
	mu    sync.Mutex
	asked map[LogPlace]askedTimes
	ended bool
}

// askedTimes has the times of the first and the last question about a partition.
type askedTimes struct{ first, last time.Duration }

// note records questions that have arrived now.
func (w *waitingLeaders) note(questions []compare.Question, now time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended {
		return
	}
	if w.asked == nil {
		w.asked = map[LogPlace]askedTimes{}
	}
	for _, q := range questions {
		at := LogPlace{q.Topic, q.Partition}
		times, known := w.asked[at]
		if times.last = now; !known {
			times.first = now
		}
		w.asked[at] = times
	}
}

// waits reports whether the partition's elected replica has had to wait since this process began.
func (w *waitingLeaders) waits(at LogPlace) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	times := w.asked[at]
	return times.last-times.first >= longComparison
}

// end frees the memory. It is called when the broker's readiness no longer depends on its replicas.
func (w *waitingLeaders) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked, w.ended = nil, true
}
