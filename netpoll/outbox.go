package netpoll

// Outbox collects the tasks that one thread has for the loops, and posts those of each loop as one list. So a thread that
// finishes many requests at once takes each loop's lock once and wakes it once. Not safe for concurrent use.
type Outbox struct {
	tasks [][]Task // by loop
	due   []*Loop  // those with tasks
}

// NewOutbox returns an empty outbox for the server's loops.
func (s *Server) NewOutbox() *Outbox { return &Outbox{tasks: make([][]Task, len(s.loops))} }

// Add keeps t for l. The caller must call Post before it waits for anything.
func (o *Outbox) Add(l *Loop, t Task) {
	if len(o.tasks[l.index]) == 0 {
		o.due = append(o.due, l)
	}
	o.tasks[l.index] = append(o.tasks[l.index], t)
}

// Post posts the tasks that were added, for each loop in the order of adding.
func (o *Outbox) Post() {
	for _, l := range o.due {
		tasks := o.tasks[l.index]
		l.post(tasks...)
		clear(tasks)
		o.tasks[l.index] = tasks[:0]
	}
	o.due = o.due[:0]
}
