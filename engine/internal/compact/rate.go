package compact

import "time"

// A Worker rests after each MiB if Limits.BytesPerSecond asks for it.
const (
	restBytes = 1 << 20
	restMax   = 10 * time.Second // longest rest; a longer one would delay a change of the rate
)

// spend counts bytes that were read or written.
func (w *Worker) spend(bytes int) error {
	if w.bytes += bytes; w.bytes < restBytes {
		return nil
	}
	if w.sleep != nil {
		if d := w.rest(w.o.Now()); d > 0 {
			w.sleep(d)
		}
	}
	w.bytes, w.rested = 0, w.o.Now()
	if w.o.Stopped() {
		return errStopped
	}
	return nil
}

// rest returns how long to rest now. All Workers share the rate of BytesPerSecond.
func (w *Worker) rest(now time.Time) time.Duration {
	work := now.Sub(w.rested)
	price := time.Duration(min(float64(w.bytes)/w.o.Limits().BytesPerSecond, restMax.Seconds()) * float64(time.Second))
	w.mu.Lock()
	defer w.mu.Unlock()
	debt := max(w.paid.Sub(w.rested), 0) + price - work
	debt = min(debt, restMax)
	w.paid = now.Add(debt)
	return max(debt, 0)
}
