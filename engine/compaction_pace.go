package engine

import "time"

// Compaction is never urgent. A gentle compactor rests after each MiB for as long as that took, so that producers and
// consumers find processor and device free. It rests longer if CleanerOptions.BytesPerSecond asks for it.
const (
	compactionRestBytes = 1 << 20
	compactionRestWork  = 100 * time.Millisecond // longest rest that only makes up for the work
	compactionRestMax   = 10 * time.Second       // longest rest; a longer one would delay a change of the rate
)

// spend counts bytes that were read or written.
func (c *compactor) spend(bytes int) error {
	if c.bytes += bytes; c.bytes < compactionRestBytes {
		return nil
	}
	if c.gentle {
		sleep(c.quit, c.rest(c.e.now()))
	}
	c.bytes, c.rested = 0, c.e.now()
	if c.stopped() {
		return errCompactionStopped
	}
	return nil
}

// rest returns how long to rest now. All compactors share the rate of BytesPerSecond.
func (c *compactor) rest(now time.Time) time.Duration {
	work := now.Sub(c.rested)
	price := time.Duration(min(float64(c.bytes)/c.e.o.Cleaner().BytesPerSecond, compactionRestMax.Seconds()) * float64(time.Second))
	all := &c.e.cleaning
	all.Lock()
	defer all.Unlock()
	debt := max(all.paid.Sub(c.rested), 0) + price - work
	debt = min(debt, compactionRestMax)
	all.paid = now.Add(debt)
	return max(debt, min(work, compactionRestWork))
}

// sleep waits for d. It returns false if quit was closed.
func sleep(quit <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d) // how long a thread rests, not what time it is
	defer t.Stop()
	select {
	case <-quit:
		return false
	case <-t.C:
		return true
	}
}
