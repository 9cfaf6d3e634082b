package tier

import (
	"context"
	"errors"
	"time"

	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
)

// task is blocking work, and what follows on the Manager's goroutine. The zero value means that there is nothing to do.
type task struct {
	work func(context.Context) error
	then func(error)
}

// queue runs tasks in the order of their arrival, a limited number at a time. While the store fails it runs one at a time,
// with back-off, so that an outage costs the same with any number of partitions.
type queue struct {
	m     *Manager
	limit int
	open  func() bool // tasks may start; nil means always

	waiting  []func() task // each is asked when its turn comes, because the reason for it may have passed
	running  int
	failures int
	resting  bool
}

// localError is a failure that says nothing about the store.
type localError struct{ error }

func (e localError) Unwrap() error { return e.error }

// local marks an error, which may be nil, as a localError.
func local(err error) error {
	if err == nil {
		return nil
	}
	return localError{err}
}

// isOutage reports whether an error means that the store cannot be used at the moment.
func isOutage(err error) bool {
	return err != nil && !errors.Is(err, object.ErrDamaged) && !errors.As(err, new(localError))
}

func (q *queue) add(start func() task) {
	q.waiting = append(q.waiting, start)
	q.pump()
}

// pump starts as many tasks as may run.
func (q *queue) pump() {
	for len(q.waiting) > 0 && !q.resting && q.running < q.limit && (q.failures == 0 || q.running == 0) && (q.open == nil || q.open()) {
		start := q.waiting[0]
		q.waiting[0], q.waiting = nil, q.waiting[1:]
		if t := start(); t.work != nil {
			q.running++
			q.m.env.Go(t.work, func(err error) {
				q.finished(err)
				t.then(err)
				q.pump()
			})
		}
	}
}

func (q *queue) finished(err error) {
	q.running--
	switch {
	case err == nil:
		q.failures = 0
	case isOutage(err) && !q.resting:
		q.failures++
		q.resting = true
		q.m.env.After(q.m.backoff(q.failures), func() {
			q.resting = false
			q.pump()
		})
	}
}

// backoff returns the delay after some consecutive failures.
func (m *Manager) backoff(failures int) time.Duration {
	return min(store.Backoff(failures, m.env.Random()), m.o.Timing.listing())
}

// step is one kind of task of one partition. It is queued, runs or backs off at most once at a time.
type step struct {
	busy     bool
	failures int32
	failure  *stepFailure // of the last attempt
}

// stepFailure is what operators are told about a step that fails.
type stepFailure struct {
	text    string
	retryAt time.Duration
}

// run queues a task for a partition, unless the step is busy. Afterwards the partition is considered again.
func (m *Manager) run(q *queue, l *leader, s *step, start func(*leader) task) {
	if s.busy {
		return
	}
	s.busy = true
	q.add(func() task {
		var t task
		if !l.ended {
			t = start(l)
		}
		if t.work == nil {
			s.busy = false
			return t
		}
		return task{t.work, func(err error) {
			if t.then != nil {
				t.then(err)
			}
			m.endStep(l, s, err)
		}}
	})
}

func (m *Manager) endStep(l *leader, s *step, err error) {
	again := func() {
		s.busy = false
		m.consider(l)
	}
	if err == nil {
		s.failures, s.failure = 0, nil
		again()
		return
	}
	if key, ok := object.DamagedKey(err); ok && key == l.key(l.pointer.Newest) && m.o.OnDamage != nil {
		m.o.OnDamage(key, err) // other objects that a task reads may have been deleted since it began
	}
	s.failures++
	delay := m.backoff(int(s.failures))
	if m.partitionFailed(l, err) {
		s.failure = &stepFailure{err.Error(), m.env.Elapsed() + delay}
	}
	m.env.After(delay, again)
}
