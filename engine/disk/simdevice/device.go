package simdevice

import (
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/internal/gate"
)

// Spec describes a device.
type Spec struct {
	// Rate is in bytes a second.
	Rate          float64
	Latency, Seek time.Duration
	// Trips is the number of requests that a large commit needs, one after the other. The first has its bytes.
	Trips int
	// Rotates means that the device tells the kernel of its seeks.
	Rotates bool
}

// Device is safe for concurrent use.
type Device struct {
	Gate *gate.Gate

	journal  chan struct{} // full while a commit of the journal runs
	journals atomic.Int64  // how many have begun

	mu   sync.Mutex
	spec Spec
	free time.Time // when the queue is empty
	head int       // the file of the last request
}

// New returns an idle Device.
func New(s Spec) *Device {
	d := &Device{Gate: gate.New(), journal: make(chan struct{}, 1), spec: s}
	if s.Rotates {
		d.Gate.NoteSeeks()
	}
	return d
}

// Set changes the device for the requests that arrive from now on.
func (d *Device) Set(s Spec) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.spec = s
}

// Ask queues a request, and returns when it will be done. Each file is sequential, and a change of files costs a seek.
func (d *Device) Ask(file, bytes int) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := time.Now(); d.free.Before(now) {
		d.free = now
	}
	if d.free = d.free.Add(1 + time.Duration(float64(bytes)/d.spec.Rate*float64(time.Second))); d.head != file {
		d.free, d.head = d.free.Add(d.spec.Seek), file
	}
	return d.free.Add(d.spec.Latency)
}

// Commit writes to file 0, and waits for it. An overwrite needs one request. A commit into new space then calls written, and waits for the
// journal, if Spec.Trips has requests for that.
func (d *Device) Commit(bytes int, newSpace bool, written func()) {
	c := d.Gate.Begin(bytes)
	time.Sleep(time.Until(d.Ask(0, bytes)))
	d.mu.Lock()
	trips := d.spec.Trips - 1
	d.mu.Unlock()
	if newSpace && trips > 0 {
		written()
		d.awaitJournal(trips)
	}
	d.Gate.End(c)
}

// awaitJournal waits for a commit of the journal that begins from now on. Only one runs at a time.
func (d *Device) awaitJournal(trips int) {
	begun := d.journals.Load()
	d.journal <- struct{}{}
	if d.journals.CompareAndSwap(begun, begun+1) {
		for range trips {
			time.Sleep(time.Until(d.Ask(0, 0)))
		}
	}
	<-d.journal
}

// Read reads so many bytes of a file as disk.Loader does, with as many pieces in flight as the gate allows. It calls done for each piece.
func (d *Device) Read(file, bytes int, done func(bytes int)) {
	type piece struct {
		bytes int
		due   time.Time
		pass  gate.Pass
	}
	var asked []piece
	awaitOldest := func() {
		p := asked[0]
		time.Sleep(time.Until(p.due))
		p.pass.Leave()
		asked = asked[1:]
		done(p.bytes)
	}
	for lane := d.Gate.Lane(gate.Fetch); bytes > 0; {
		p, ok := piece{bytes: min(lane.Piece(), bytes)}, true
		if len(asked) == 0 {
			p.pass = lane.Enter(p.bytes)
			time.Sleep(time.Duration(file)) // orders the readers that pass together
		} else if p.pass, ok = lane.TryEnter(p.bytes); !ok {
			awaitOldest()
			continue
		}
		p.due = d.Ask(file, p.bytes)
		asked, bytes = append(asked, p), bytes-p.bytes
	}
	for len(asked) > 0 {
		awaitOldest()
	}
}
