package compact

import (
	"cmp"
	"slices"
	"time"
)

// One search finds all logs that are due, and the Workers clean them in order before the next search. So the cost of a cleaning does not
// grow with the number of logs.

// search fills the queue with the logs that are due, the dirtiest first.
func (w *Worker) search() {
	type dueLog struct {
		log   Log
		ratio float64
	}
	logs, now := w.o.Logs(), w.o.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.backlog.keepOnly(logs)
	var due []dueLog
	for _, l := range logs {
		if w.o.Stopped() {
			return
		}
		if j := w.dueJob(l, now); j != nil {
			due = append(due, dueLog{l, j.plan.ratio()})
		}
	}
	slices.SortStableFunc(due, func(a, b dueLog) int { return cmp.Compare(b.ratio, a.ratio) })
	w.queue = make([]Log, len(due))
	for i := range due {
		w.queue[i] = due[i].log
	}
}

// next returns the job for the first log of the queue that is still due, or nil. The log is busy then.
func (w *Worker) next() *job {
	now := w.o.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) > 0 {
		l := w.queue[0]
		w.queue[0], w.queue = nil, w.queue[1:]
		if w.o.Cleanable != nil && !w.o.Cleanable(l) {
			continue
		}
		if j := w.dueJob(l, now); j != nil {
			j.state.busy = true
			return j
		}
	}
	return nil
}

// dueJob returns the job for a log, or nil if the log is not due. Cleaner.mu must be held.
func (w *Worker) dueJob(l Log, now time.Time) *job {
	s := l.State()
	if s.busy || now.Before(s.retryAt) {
		return nil
	}
	if err := l.SealAged(now); err != nil && w.o.Stopped() { // after any other error the older segments may still be cleaned
		return nil
	}
	j := w.prepare(l, now)
	if j != nil && j.plan.due && !s.recalled {
		s.recalled, s.upTo = true, j.lastCleanPoint()
		j = w.prepare(l, now)
	}
	if j == nil || !j.plan.due {
		w.backlog.remove(s)
		return nil
	}
	if w.backlog.add(s, now); s.wait.holds(j) {
		return nil
	}
	return j
}
