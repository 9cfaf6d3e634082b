package controller

import "time"

// Times that brokers and the controller rely on without exchanging them. Invariant: a lease ends before its session.
const (
	beatEvery   = 300 * time.Millisecond  // between heartbeats
	leaseTime   = 1500 * time.Millisecond // since the last answered heartbeat was sent
	sessionTime = 2 * time.Second         // since the last heartbeat arrived
)

// Lease is the time during which a broker may assume that it is not fenced. It counts from when the broker sent the
// heartbeat that the controller answered. The controller's session counts from the arrival of that heartbeat, and is
// longer. Times are readings of one clock that continues while the machine sleeps.
type Lease struct {
	length time.Duration
	until  time.Duration
}

// NewLease returns a lease that has not started.
func NewLease(length time.Duration) Lease { return Lease{length: length} }

// Extend extends the lease after the answer to a heartbeat sent at sent. Answers may arrive in any order.
func (l *Lease) Extend(sent time.Duration) { l.until = max(l.until, sent+l.length) }

// Valid reports whether the lease holds at now.
func (l *Lease) Valid(now time.Duration) bool { return now < l.until }

// ValidUnclean reports whether no unclean election can have replaced this broker as a leader yet. Such an election
// follows uncleanAfter after the broker was fenced, and the broker may be fenced right after its last answered
// heartbeat, for example because a flush hangs. The time therefore counts from that heartbeat, not from the end of
// the lease.
func (l *Lease) ValidUnclean(uncleanAfter, now time.Duration) bool {
	return l.until > 0 && now < l.uncleanUntil(uncleanAfter)
}

func (l *Lease) uncleanUntil(uncleanAfter time.Duration) time.Duration {
	return l.until - l.length + uncleanAfter - leaseMargin
}

// leaseMargin allows for clocks that run at different speeds, and for pauses that a controller does not notice
// (Core.see).
const leaseMargin = 500 * time.Millisecond

// End ends the lease because the broker was fenced.
func (l *Lease) End() { l.until = 0 }
