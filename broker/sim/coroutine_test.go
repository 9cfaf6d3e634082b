package sim

import (
	"context"
	"iter"
	"slices"
	"time"

	"millrace/broker/mirror/link"
)

// routine runs blocking code of a process within the simulation's events. Either the simulation or one of its routines runs, so a
// run still repeats.
type routine struct {
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

// process implements link.Runtime for one process of a node.
type process struct {
	n   *node
	inc int
}

// unwind ends a routine that still waits at the end of a run.
type unwind struct{}

func (p process) Now() time.Time { return p.n.w.wall() }

func (p process) Go(f func()) {
	m, r := p.n.w.mirror, new(routine)
	r.resume, r.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			m.routines = slices.DeleteFunc(m.routines, func(o *routine) bool { return o == r })
			if why := recover(); why != nil && !m.over {
				panic(why)
			}
		}()
		r.yield = yield
		f()
	})
	m.routines = append(m.routines, r)
	p.wake(r)
}

// wake lets a routine go on in an event of its own, because the caller may hold locks.
func (p process) wake(r *routine) {
	p.n.w.after(0, func() {
		p.n.run(p.inc, func() {
			p.n.w.mirror.current = r
			r.resume()
		})
	})
}

// await calls start, and lets the simulation go on until done is first called. Only a routine may call it.
func (p process) await(start func(done func())) {
	m, woken := p.n.w.mirror, false
	r := m.current
	if !m.over {
		start(func() {
			if !woken {
				woken = true
				p.wake(r)
			}
		})
	}
	if m.over || !r.yield(struct{}{}) {
		panic(unwind{})
	}
}

// endRoutines frees the routines at the end of a run.
func (m *mirrorWorld) endRoutines() {
	m.over = true
	for _, r := range slices.Clone(m.routines) {
		r.stop()
	}
}

func (p process) NewSignal() link.Signal { return &signal{p: p} }

type signal struct {
	p        process
	notified bool
	wake     func()
}

func (s *signal) Notify() {
	if s.notified = true; s.wake != nil {
		s.wake()
	}
}

// Wait notices the end of ctx when it next looks. The deadlines of contexts are the machine's, and do not count.
func (s *signal) Wait(ctx context.Context, d time.Duration) {
	const look = 500 * ms
	w := s.p.n.w
	for until := w.now + max(d, time.Microsecond); !s.notified && ctx.Err() != context.Canceled && w.now < until; {
		s.p.await(func(done func()) {
			s.wake = done
			w.after(min(look, until-w.now), done)
		})
	}
	s.notified, s.wake = false, nil
}
