package netpoll

import "time"

// Defer is Post for tasks that may come by the thousand, and of which each sends a response. They run in the order of the
// calls, after the other responses of a turn have left. A turn gives them turnShare, which includes the sending, and leaves
// the rest to later turns. A deferred task runs after the functions of OnTurnEnd, so it must not leave work for them.
func (l *Loop) Defer(t Task) {
	l.mu.Lock()
	if l.ended {
		l.mu.Unlock()
		return
	}
	l.deferred = append(l.deferred, t)
	l.posts++
	l.mu.Unlock()
	l.wakeIfAsleep()
}

// backlog has the deferred tasks that the loop has taken over. Only the loop's thread uses it.
type backlog struct {
	tasks []Task
	next  int // tasks[:next] have run
}

func (b *backlog) empty() bool { return b.next == len(b.tasks) }

// refill takes over the tasks of a list if all earlier ones have run, and returns what remains of the list.
func (b *backlog) refill(list []Task) []Task {
	if len(list) == 0 || !b.empty() {
		return list
	}
	b.tasks, b.next, list = list, 0, b.tasks[:0]
	return list
}

func (b *backlog) runNext() {
	t := b.tasks[b.next]
	b.tasks[b.next] = nil
	b.next++
	t.Run()
}

// runBacklog runs deferred tasks and sends their responses, until none is left or turnShare is over.
func (l *Loop) runBacklog() {
	if l.backlog.empty() {
		return
	}
	began := time.Since(l.start) // the loop's own clock
	for {
		served := len(l.dirty) // these connections have had their share of the turn
		l.backlog.runNext()
		l.dirtyNow = append(l.dirtyNow[:0], l.dirty[served:]...)
		clear(l.dirty[served:])
		l.dirty = l.dirty[:served]
		l.flushDirtyNow()
		if l.backlog.empty() || time.Since(l.start)-began > turnShare { // the loop's own clock
			return
		}
	}
}
