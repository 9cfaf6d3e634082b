package replication

import "time"

// pace limits the bytes in flight on the catch-up connection. The window shrinks while storing takes more than twice
// the best time: commits that producers wait for then queue behind it on the follower's device.
type pace struct {
	window int           // bytes that may be sent and not stored
	least  int           // lower bound of window, so that catching up never stops
	best   time.Duration // shortest time from sending to stored; 0 if unknown
}

const (
	paceLeast = 256 << 10
	paceSlack = 5 * time.Millisecond // added to twice the best time, because no device is always equally fast
)

func newPace() pace { return pace{window: paceLeast, least: paceLeast} }

// stored adjusts the window. The follower has stored bytes, which took this long.
func (p *pace) stored(bytes int, took time.Duration) {
	if p.best == 0 || took < p.best {
		p.best = took
	}
	if took > 2*p.best+paceSlack {
		bytes = -bytes
	}
	p.window = min(max(p.window+bytes/2, p.least), windowBytes)
}

// gained adjusts the lower bound of the window. yes reports that the follower lacks fewer records than before.
// Otherwise the bound rises, because the follower would never get in sync.
func (p *pace) gained(yes bool) {
	if yes {
		p.least = max(p.least-p.least/8, paceLeast)
	} else {
		p.least = min(2*p.least, windowBytes)
	}
}
