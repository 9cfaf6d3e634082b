package segments

import (
	"sync"
	"sync/atomic"
	"time"
)

// Writes counts writes to files. It is safe for concurrent use.
type Writes struct {
	Bytes  atomic.Uint64
	Nanos  atomic.Uint64 // how long the writes took
	Device *DeviceWrites // counts the recorded writes too; may be nil
}

// Add counts one write in w alone.
func (w *Writes) Add(bytes int64, took time.Duration) {
	w.Bytes.Add(uint64(bytes))
	w.Nanos.Add(uint64(max(took, 0)))
}

// Record counts one write that has just ended, in w and for its device.
func (w *Writes) Record(bytes int64, began, ended time.Time) {
	took := max(ended.Sub(began), 0)
	w.Add(bytes, took)
	if d := w.Device; d != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.bytes += uint64(bytes)
		d.nanos += uint64(min(took, ended.Sub(d.ended).Abs()))
		d.ended = ended
	}
}

// DeviceWrites counts the writes of all threads to one device. Time in which several were under way counts once, so the time
// for a byte is the device's own, whether it serves them in parallel or one after the other. It is safe for concurrent use.
type DeviceWrites struct {
	mu           sync.Mutex
	bytes, nanos uint64
	ended        time.Time // of the last write
}

// Load returns the bytes, and the nanoseconds in which a write was under way.
func (d *DeviceWrites) Load() (bytes, nanos uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bytes, d.nanos
}
