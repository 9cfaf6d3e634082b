package progress

import (
	"math"
	"time"
)

// Lag says when a follower leaves the ISR.
type Lag struct {
	Time     time.Duration // replica.lag.time.max.ms
	Messages int64         // replica.lag.max.messages; 0 means no such limit
}

// messagesGrace is how long a follower may exceed Lag.Messages, so that a burst does not count as lag.
const messagesGrace = time.Second

// nearLag is the greatest lag with which a follower is nearly caught up. It bounds the delay of acks=all while that follower joins the ISR.
const nearLag = 2 * time.Second

// times says when a follower last kept up, and when it last stored anything.
type times struct {
	// At targetAt the leader's log ended at target. A follower that has stored target was caught up at targetAt.
	target             int64
	targetAt, caughtUp time.Time
	behindSince        time.Time // since when it exceeds Lag.Messages; zero if it does not

	// lag is the time that it took to reach the previous target. At nearAt it was last nearly caught up, and no longer gaining.
	lag    time.Duration
	nearAt time.Time

	// At storedAt of the clock of Stalls, the follower was first seen at seenStored, or at the end of the log.
	watched    bool // storedAt is set
	seenStored int64
	storedAt   time.Duration
}

func newTimes(end int64, now time.Time) times {
	return times{target: end, targetAt: now, caughtUp: now, lag: math.MaxInt64}
}

// keepPace updates caughtUp, the last time at which the follower had everything that the leader's log held, and nearAt.
func (t *times) keepPace(stored, end int64, now time.Time) {
	switch {
	case stored >= end:
		t.caughtUp, t.nearAt, t.lag = now, now, 0
	case stored >= t.target:
		lag := now.Sub(t.targetAt)
		if t.lag <= lag && lag <= nearLag {
			t.nearAt = now
		}
		t.caughtUp, t.lag = t.targetAt, lag
	default:
		return
	}
	t.target, t.targetAt = end, now
}

// near reports whether the follower is nearly caught up. That lasts long enough for it to reach a high watermark that waits.
func (t *times) near(now time.Time) bool { return now.Sub(t.nearAt) <= 2*nearLag }

// observeLag updates the times that lags reads.
func (t *times) observeLag(stored, end int64, now time.Time, lag Lag) {
	t.keepPace(stored, end, now)
	switch {
	case lag.Messages <= 0 || end-stored <= lag.Messages:
		t.behindSince = time.Time{}
	case t.behindSince.IsZero():
		t.behindSince = now
	}
}

// exceedsMessages reports whether the follower was more than Lag.Messages behind at the last observeLag.
func (t *times) exceedsMessages() bool { return !t.behindSince.IsZero() }

// lags reports whether the follower has exceeded a limit for too long.
func (t *times) lags(now time.Time, lag Lag) bool {
	return now.Sub(t.caughtUp) > lag.Time || t.exceedsMessages() && now.Sub(t.behindSince) > messagesGrace
}

// caughtUpWithin reports whether the follower has all records that the leader had at most d ago.
func (t *times) caughtUpWithin(d time.Duration, now time.Time) bool { return now.Sub(t.caughtUp) <= d }

// observeStall updates storedAt. clock is that of Stalls. excused means that the follower has a known reason to store nothing.
func (t *times) observeStall(stored, end int64, excused bool, clock time.Duration) {
	if !t.watched || excused || stored >= end || stored != t.seenStored {
		t.seenStored, t.storedAt, t.watched = stored, clock, true
	}
}

// discountPause moves the times of the broker's clock by a pause of this process.
func (t *times) discountPause(gap time.Duration) {
	t.caughtUp, t.targetAt = t.caughtUp.Add(gap), t.targetAt.Add(gap)
	if t.exceedsMessages() {
		t.behindSince = t.behindSince.Add(gap)
	}
}

// hadAll records that the follower had all records at a time of each clock.
func (t *times) hadAll(at time.Time, clock time.Duration) {
	if t.caughtUp.Before(at) {
		t.caughtUp = at
	}
	if t.targetAt.Before(at) {
		t.targetAt = at
	}
	t.storedAt = max(t.storedAt, clock)
}

// DiscountPause keeps a pause of this process from counting as lag of the followers.
func (l *Leader) DiscountPause(gap time.Duration) {
	for i := range l.followers {
		l.followers[i].times.discountPause(gap)
	}
}

// EndRest gives the followers of a partition that was AtRest the times that the skipped calls of Look would have given them.
// Otherwise the rest would count as lag. at and clock are the times of the last skipped call, the second one from Stalls.Clock.
func (l *Leader) EndRest(at time.Time, clock time.Duration) {
	for i := range l.followers {
		l.followers[i].times.hadAll(at, clock)
	}
}
