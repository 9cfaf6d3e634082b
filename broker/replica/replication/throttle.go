package replication

import (
	"sync"
	"time"
)

// throttle is a token bucket for the rate that throttled replicas share (KIP-73): all listed ones that this broker
// leads, or all that it follows. It counts the bytes of every such replica, but delays only those out of sync.
type throttle struct {
	leads bool
	rate  func() int64 // bytes per second; 0 means no limit

	mu   sync.Mutex // a leaf lock
	left float64    // bytes that may be sent now; if negative, bytes that were sent too early
	last time.Time
}

// How long a throttle remembers.
const (
	throttleBurst = 100 * time.Millisecond // unused bytes older than this are lost
	throttleDebt  = 10 * time.Second       // excess bytes older than this are forgotten, as in Kafka
)

// take counts bytes of a partition, and returns how long the partition should wait before it gets more.
func (t *throttle) take(p Partition, bytes int, now time.Time) time.Duration {
	rate := float64(t.rate())
	if rate == 0 || !p.Throttled(t.leads) {
		return 0
	}
	return t.spend(rate, bytes, now)
}

// limit counts bytes for the replica on the node follower, and returns how long the next ones should wait. A replica that a move of
// the controller fills has the throttle copies (NodeOptions.CopyRate) instead of Kafka's, so that a forgotten setting stops no repair.
func (n *Node) limit(kafka, copies *throttle, p Partition, follower int32, bytes int, now time.Time) (wait time.Duration) {
	if n.o.CopyRate == nil {
		return kafka.take(p, bytes, now)
	}
	rate := n.o.CopyRate()
	switch {
	case rate == 0 && kafka.rate() == 0:
		return 0
	case !n.o.Copies(p.Log().TopicID(), p.Log().Partition(), follower):
		return kafka.take(p, bytes, now)
	case rate < 0:
		wait = holdDelay
	case rate > 0:
		wait = copies.spend(float64(rate), bytes, now)
	}
	return wait
}

// sent counts the bytes that a leader has sent to a follower, and returns how long the next ones should wait.
func (n *Node) sent(p Partition, follower int32, bytes int, now time.Time) time.Duration {
	return n.limit(&n.leading, &n.copiesOut, p, follower, bytes, now)
}

// received is sent for a follower.
func (n *Node) received(p Partition, bytes int, now time.Time) time.Duration {
	return n.limit(&n.following, &n.copiesIn, p, n.o.NodeID, bytes, now)
}

func (t *throttle) spend(rate float64, bytes int, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.left = min(t.left+rate*now.Sub(t.last).Seconds(), rate*throttleBurst.Seconds()) - float64(bytes)
	t.left = max(t.left, -rate*throttleDebt.Seconds())
	t.last = now
	return time.Duration(max(-t.left/rate, 0) * float64(time.Second))
}
