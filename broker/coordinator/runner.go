package coordinator

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"millrace/broker/protocol/errcode"
)

// Options are the options of New.
type Options[M Machine] struct {
	// New makes an empty state machine.
	New func() M
	Now func() time.Time
	// Go runs a load, which blocks on the disk, on another goroutine.
	Go func(load func())
	// Defer, if set, runs a function on another goroutine. The Runner uses it if records are committed during a step, so that the
	// log's thread, which may be an event loop, does not wait for the end of the step.
	Defer func(f func())
	// Call takes the calls of the machine's Effects. It must not block. A machine that makes no calls needs none.
	Call func(call any)
	// Code maps an error of the log to the error code that clients get for it.
	Code   func(error) int16
	Logger *slog.Logger
}

// Runner runs the state machine of one partition while this broker leads it.
type Runner[M Machine] struct {
	log Log
	o   Options[M]

	// mu guards the fields below. It is held from a step of the machine until the step's effects are carried out, which
	// keeps records and replies in the order of the steps.
	mu      sync.Mutex
	machine M
	loaded  bool
	stopped bool
	retryAt time.Time     // when a failed load is repeated; zero if none has failed
	pause   time.Duration // from the next failed load to its repetition

	// end is the offset after the newest record that machine has applied. Replies wait until everything below it is committed.
	end int64
	// unwritten are steps that wait for room in the log, oldest first. Invariant: while there are any, later steps queue
	// behind them.
	unwritten []unwrittenStep
	// held are replies that wait for the high watermark. Invariant: ascending by need.
	held []heldReplies
	// calls are calls that wait for the high watermark. Invariant: ascending by need.
	calls []heldCalls
}

// New returns the runner of a log whose partition this broker has begun to lead. Start makes it load.
func New[M Machine](log Log, o Options[M]) *Runner[M] {
	return &Runner[M]{log: log, o: o, machine: o.New(), end: log.End(), pause: loadPause}
}

// Start loads the state machine. Until that is done, Run returns COORDINATOR_LOAD_IN_PROGRESS.
func (r *Runner[M]) Start() {
	if r.log.Start() == r.log.End() {
		r.finishLoad(nil)
		return
	}
	r.o.Go(r.load)
}

// Stop ends the runner because the broker no longer leads the partition. Requests that wait get NOT_COORDINATOR.
func (r *Runner[M]) Stop() {
	r.mu.Lock()
	held := r.held
	r.held, r.calls = nil, nil
	r.dropUnwritten()
	r.mu.Unlock()
	for _, h := range held {
		refuse(h.replies, errcode.NotCoordinator)
	}
	r.Retire()
}

// Retire ends the runner before the broker shuts down. Requests that the machine holds get NOT_COORDINATOR; replies that
// wait for their records to be committed are still sent.
func (r *Runner[M]) Retire() {
	r.mu.Lock()
	var held []Reply
	if r.loaded && !r.stopped {
		held = r.machine.Unload(r.o.Now()).Replies
	}
	r.stopped, r.calls = true, nil
	r.mu.Unlock()
	refuse(held, errcode.NotCoordinator)
}

// Run calls f with the state machine and carries out the effects. If the machine is not loaded or the runner has ended, it
// returns the error code for the client instead and does not call f.
func (r *Runner[M]) Run(f func(now time.Time, machine M) Effects) int16 {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.stopped:
		return errcode.NotCoordinator
	case !r.loaded:
		return errcode.CoordinatorLoadInProgress
	}
	r.apply(f(r.o.Now(), r.machine))
	return 0
}

// Busy reports whether Run would have to wait at this moment.
func (r *Runner[M]) Busy() bool {
	if !r.mu.TryLock() {
		return true
	}
	r.mu.Unlock()
	return false
}

// View calls f with the state machine if it is loaded. f must not change it.
func (r *Runner[M]) View(f func(machine M)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.loaded && !r.stopped {
		f(r.machine)
	}
}

// Tick does what is due: it makes calls whose steps are committed, refuses replies that have waited for too long, repeats a
// failed load, and runs the timers of the state machine.
func (r *Runner[M]) Tick() {
	r.expire()
	r.retryLoad()
	r.Run(func(now time.Time, machine M) (none Effects) {
		if at, ok := machine.NextDeadline(); !ok || now.Before(at) {
			return none
		}
		return machine.Tick(now)
	})
}

// rejectRounds bounds how often one step is taken back, because the effects of Reject may have records of their own.
const rejectRounds = 4

// apply appends the records of a step and sends or holds its replies and calls. mu must be held.
func (r *Runner[M]) apply(e Effects) {
	if len(r.unwritten) >= unwrittenMax {
		e = r.machine.Reject(r.o.Now(), e, errcode.CoordinatorNotAvailable)
	}
	if len(r.unwritten) > 0 {
		r.postpone(e)
		return
	}
	for range rejectRounds {
		written, err := r.append(e.Records)
		if err == nil {
			r.hold(e.Replies)
			r.holdCalls(e.Calls)
			return
		}
		if errors.Is(err, ErrBusy) {
			e.Records = e.Records[written:]
			r.postpone(e)
			return
		}
		if written > 0 {
			break // the log ends within the step: it cannot be taken back
		}
		e = r.machine.Reject(r.o.Now(), e, r.o.Code(err))
	}
	r.reload(e.Replies)
}

// append writes records. mu must be held.
func (r *Runner[M]) append(records []Record) (written int, err error) {
	if len(records) == 0 {
		return 0, nil
	}
	written, end, err := r.log.Append(records)
	if written > 0 {
		r.end = end
	}
	return written, err
}
