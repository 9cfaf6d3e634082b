package compact

import "time"

// Producers come first. If any has appended while a Worker handled a MiB, the Worker rests for as long as that took, so that they
// find processor and device free. It also rests if Limits.BytesPerSecond asks for it.
const (
	restBytes = 1 << 20
	restWork  = 100 * time.Millisecond // longest rest that only makes up for the work
	restMax   = 10 * time.Second       // longest rest; a longer one would delay a change of the rate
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
	if !w.seesProducers() {
		return max(debt, 0)
	}
	return max(debt, min(work, restWork))
}

// seesProducers reports whether the directory has taken records since the last call.
func (w *Worker) seesProducers() bool {
	if w.o.Appended == nil {
		return true
	}
	before := w.appended
	w.appended = w.o.Appended()
	return w.appended != before
}
