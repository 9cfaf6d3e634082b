package store

import (
	"sync"
	"time"
)

const (
	backoffMin = 100 * time.Millisecond
	backoffMax = 30 * time.Second
)

// Backoff returns the delay after a number of consecutive failures. It doubles from 100 ms to 30 s, and random takes up
// to half of it away, so that brokers do not retry in step.
func Backoff(failures int, random uint64) time.Duration {
	d := min(backoffMin<<min(max(failures-1, 0), 10), backoffMax)
	return d - time.Duration(random%uint64(d/2))
}

// Pace spreads transfers so that they stay below a rate. The zero value is ready, and safe for concurrent use.
type Pace struct {
	mu   sync.Mutex
	free time.Duration // when the transfers so far are paid for
}

// Delay books a transfer, and returns how long it must wait for the earlier ones. now is a monotonic time.
func (p *Pace) Delay(now time.Duration, bytes, perSecond int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	const longest = float64(time.Hour) // so that a rate that was set too low by mistake is not felt for ever
	start := max(p.free, now)
	p.free = start + time.Duration(min(float64(bytes)/float64(max(perSecond, 1))*float64(time.Second), longest))
	return start - now
}
