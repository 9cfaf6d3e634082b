package coordinator

import (
	"errors"
	"time"

	"millrace/broker/protocol/errcode"
)

// A failed load is repeated after loadPause, and after twice as long each further time.
const (
	loadPause    = time.Second
	loadPauseMax = time.Minute
)

// load replays the log. It runs without mu: nothing else uses the machine before it is loaded.
func (r *Runner[M]) load() {
	now := r.o.Now()
	err := r.log.Read(func(rec Record, offset int64) {
		// One unreadable record must not make the whole partition unavailable.
		if err := r.machine.Replay(rec, now); err != nil && !errors.Is(err, ErrUnknownRecord) {
			r.o.Logger.Error("coordinator skips an unreadable record", "offset", offset, "error", err)
		}
	})
	if err != nil && !r.ended() && r.log.Damaged(err) {
		return // another replica leads
	}
	r.finishLoad(err)
}

func (r *Runner[M]) ended() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stopped
}

// finishLoad puts the machine into service, or plans to repeat a load that failed.
func (r *Runner[M]) finishLoad(err error) {
	var first Effects
	if err == nil && !r.ended() {
		first = r.machine.Loaded(r.o.Now()) // visits the whole state; without mu, so that requests are refused and do not wait
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return
	}
	if err != nil {
		r.o.Logger.Error("coordinator not loaded, will retry; if its log is damaged, see: millrace cluster status", "error", err, "retry_in", r.pause)
		r.machine, r.retryAt = r.o.New(), r.o.Now().Add(r.pause)
		r.pause = min(2*r.pause, loadPauseMax)
		return
	}
	r.loaded = true
	r.apply(first)
}

// retryLoad repeats a failed load when its pause is over. The cause may have gone, such as too many open files.
func (r *Runner[M]) retryLoad() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.retryAt.IsZero() || r.stopped || r.o.Now().Before(r.retryAt) {
		return
	}
	r.retryAt = time.Time{}
	r.o.Go(r.load)
}

// reload drops a state that is ahead of its log and reads the log again. replies are those of the last step. All requests
// that wait get NOT_COORDINATOR, so that their clients ask again; mu must be held.
func (r *Runner[M]) reload(replies []Reply) {
	r.o.Logger.Warn("coordinator reloads its log: records could not be appended")
	refuse(replies, errcode.NotCoordinator)
	r.dropUnwritten()
	r.calls = nil // the new state machine makes those that are still needed
	refuse(r.machine.Unload(r.o.Now()).Replies, errcode.NotCoordinator)
	r.machine, r.loaded = r.o.New(), false
	r.o.Go(r.load)
}
