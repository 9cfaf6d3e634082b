package remote

import (
	"errors"
	"sync/atomic"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
)

// Wait lets a Fetch request wait for downloads as for new records: without a worker, and only while its other partitions
// have too few records. A download goes on if the request is answered. Only the request's owner may call the methods.
type Wait struct {
	ended atomic.Uint64 // calls of wake; it only grows, also from one pooled request to the next
	wake  func()        // made once, so that a read allocates nothing
	seen  uint64        // ended at the beginning of the last read, plus one
	some  bool          // a partition of the last read waits for a download
	until time.Time     // zero before the first download
}

// Asked is what a Wait keeps for each partition of its request. The zero value is ready.
type Asked struct {
	seen uint64 // Wait.seen of the read that found its records missing
}

// Init sets the function that is called, on any goroutine, when a download has ended.
func (w *Wait) Init(progressed func()) {
	w.wake = func() {
		w.ended.Add(1)
		progressed()
	}
}

// Reset prepares the Wait for another request.
func (w *Wait) Reset() { w.until = time.Time{} }

// Begin is called each time before the partitions are read.
func (w *Wait) Begin() { w.seen, w.some = w.ended.Load()+1, false }

// Waiting reports whether a partition of the last read waits for a download.
func (w *Wait) Waiting() bool { return w.some }

// Arrived reports whether a download has ended since the last read began to wait for it.
func (w *Wait) Arrived() bool { return w.some && w.ended.Load() >= w.seen }

// Read reads a partition from its log or the store. It returns no records and no error while they are downloaded, and does
// not ask again until a download has ended.
func (w *Wait) Read(p *replica.Partition, asked *Asked, q engine.ReadRequest, committedOnly bool, dst []engine.Span) (spans []engine.Span, found replica.Records, downloading bool, err error) {
	if asked.seen != w.seen {
		spans, found, err = p.ReadOrWake(q, committedOnly, dst, w.wake)
		if !errors.Is(err, replica.ErrDownloading) {
			return spans, found, false, err
		}
	}
	asked.seen, w.some = w.seen, true
	return dst, found, true, nil
}

// WaitUntil sets how long a request without any records waits for downloads, unless that is set already.
func (w *Wait) WaitUntil(t time.Time) {
	if w.until.IsZero() {
		w.until = t
	}
}

// Deadline returns when the wait of a request ends, whose own deadline is own. A starved request, which has no records,
// waits at least as long as WaitUntil has said, as in Kafka.
func (w *Wait) Deadline(own time.Time, starved bool) time.Time {
	if starved && w.until.After(own) {
		return w.until
	}
	return own
}
