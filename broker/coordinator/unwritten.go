package coordinator

import (
	"errors"
	"slices"
	"time"

	"millrace/broker/protocol/errcode"
)

// unwrittenStep is a step whose records wait for room in the log. That happens while producers are faster than the
// device.
type unwrittenStep struct {
	records []Record // those that are not in the log yet
	until   time.Time
	replies []Reply
	calls   []any
}

// unwrittenMax bounds the steps that wait for room. Further steps are taken back.
const unwrittenMax = 1000

// postpone queues a step until the log has room. mu must be held.
func (r *Runner[M]) postpone(e Effects) {
	if len(e.Records) == 0 && len(e.Replies) == 0 && len(e.Calls) == 0 {
		return
	}
	r.unwritten = append(r.unwritten, unwrittenStep{e.Records, r.o.Now().Add(ReplyTimeout), e.Replies, e.Calls})
	if len(r.unwritten) == 1 {
		r.log.OnRoom(r.writeOn)
	}
}

// writeOn writes the steps that wait, as far as the log has room.
func (r *Runner[M]) writeOn() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.unwritten) > 0 {
		u := &r.unwritten[0]
		written, err := r.append(u.records)
		u.records = u.records[written:]
		switch {
		case errors.Is(err, ErrBusy):
			r.log.OnRoom(r.writeOn)
			return
		case err != nil:
			r.reload(nil) // other steps have followed: this one cannot be taken back
			return
		}
		r.hold(u.replies)
		r.holdCalls(u.calls)
		r.unwritten = r.unwritten[1:]
	}
	r.unwritten = nil
}

// expireUnwritten refuses replies that have waited for too long. The records of their steps are still written.
func (r *Runner[M]) expireUnwritten(now time.Time) {
	for i := range r.unwritten {
		if u := &r.unwritten[i]; now.After(u.until) {
			refuse(u.replies, errcode.CoordinatorNotAvailable)
			u.replies = nil
		}
	}
	r.unwritten = slices.DeleteFunc(r.unwritten, func(u unwrittenStep) bool { return len(u.records) == 0 && len(u.replies) == 0 && len(u.calls) == 0 })
}

// dropUnwritten gives up the steps that wait, because their state ends. mu must be held.
func (r *Runner[M]) dropUnwritten() {
	for _, u := range r.unwritten {
		refuse(u.replies, errcode.NotCoordinator)
	}
	r.unwritten = nil
}
