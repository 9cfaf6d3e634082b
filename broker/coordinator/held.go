package coordinator

import (
	"slices"
	"time"

	"millrace/broker/protocol/errcode"
)

// ReplyTimeout is how long a reply waits for its records to be committed (Kafka: offsets.commit.timeout.ms).
const ReplyTimeout = 5 * time.Second

// heldReplies are replies that wait until everything below need is committed.
type heldReplies struct {
	need    int64
	until   time.Time
	replies []Reply
}

// hold sends replies once everything appended so far is committed. mu must be held.
func (r *Runner[M]) hold(replies []Reply) {
	if len(replies) == 0 {
		return
	}
	committed, err := r.log.WaitFor(r.end, r)
	switch {
	case err != nil:
		refuse(replies, r.o.Code(err))
	case committed && len(r.held) == 0:
		send(replies)
	default:
		r.held = append(r.held, heldReplies{r.end, r.o.Now().Add(ReplyTimeout), replies})
		if committed {
			r.release()
		}
	}
}

// Acked implements Waiter: the high watermark has moved, or the leadership has ended.
func (r *Runner[M]) Acked(_ int, err error, _ bool) {
	if r.o.Defer != nil && r.Busy() {
		r.o.Defer(func() { r.acked(err) })
		return
	}
	r.acked(err)
}

func (r *Runner[M]) acked(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		for _, h := range r.held {
			refuse(h.replies, r.o.Code(err))
		}
		r.held = nil
		return // the calls stay: see Tick
	}
	r.release()
	r.releaseCalls()
}

// release sends the replies whose records are committed. mu must be held.
func (r *Runner[M]) release() {
	committed, n := r.log.Committed(), 0
	for n < len(r.held) && r.held[n].need <= committed {
		send(r.held[n].replies)
		n++
	}
	r.held = slices.Delete(r.held, 0, n)
}

// expire refuses replies that have waited for too long. It also makes calls that are possible again although Acked
// was not called.
func (r *Runner[M]) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, n := r.o.Now(), 0
	r.releaseCalls()
	r.expireUnwritten(now)
	for n < len(r.held) && now.After(r.held[n].until) {
		refuse(r.held[n].replies, errcode.CoordinatorNotAvailable)
		n++
	}
	r.held = slices.Delete(r.held, 0, n)
}
