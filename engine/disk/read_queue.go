package disk

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// readingQueue is a Queue that also takes direct reads. A read that gets fewer bytes than it has asked for fails.
type readingQueue interface {
	Queue
	read(f File, p []byte, off int64, id uint64) error
}

func shortRead(n, want int) error {
	if n != want {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// ReadQueue has many direct reads in flight for one OS thread. Only Wake may be called by others.
type ReadQueue struct {
	q        readingQueue
	wake     eventFD
	inFlight map[uint64]struct{}
	broken   error // of the kernel; all reads fail with it
}

// NewReadQueue opens a queue for up to depth reads.
func NewReadQueue(mode Mode, depth int) (*ReadQueue, error) {
	wake, err := newEventFD()
	if err != nil {
		return nil, err
	}
	q, _, err := NewQueue(mode, depth) // the queue of the WAL has given the warning
	if err != nil {
		wake.close()
		return nil, err
	}
	return &ReadQueue{q: q.(readingQueue), wake: wake, inFlight: make(map[uint64]struct{})}, nil
}

// Read queues an aligned read into p, which the queue owns until Await has returned the completion with this id.
func (r *ReadQueue) Read(f File, p []byte, off int64, id uint64) {
	if r.inFlight[id] = struct{}{}; r.broken == nil {
		r.broken = r.q.read(f, p, off, id)
	}
}

// Await submits the queued reads, and waits for a completion or a call of Wake. It appends the completions to dst. woken is false if
// nothing has happened within the timeout.
func (r *ReadQueue) Await(dst []Completion, timeout time.Duration) (_ []Completion, woken bool) {
	if r.broken == nil {
		r.broken = r.q.Submit()
	}
	if r.broken != nil && len(r.inFlight) > 0 {
		err := cmp.Or(r.q.Close(), r.broken) // Close waits until the kernel has let go of the memory
		for _, id := range slices.Sorted(maps.Keys(r.inFlight)) {
			dst = append(dst, Completion{ID: id, Err: err})
		}
		clear(r.inFlight)
		return dst, true
	}
	fds := []unix.PollFd{{Fd: int32(r.wake), Events: unix.POLLIN}, {Fd: int32(r.q.EventFD()), Events: unix.POLLIN}}
	if r.broken != nil {
		fds[1].Fd = -1
	}
	n, _ := unix.Poll(fds, int(timeout.Milliseconds())) // after EINTR the caller comes again
	if fds[0].Revents != 0 {
		r.wake.take()
	}
	if fds[1].Revents != 0 {
		if q, ok := r.q.(Woken); ok {
			q.Woken()
		}
		first := len(dst)
		dst = r.q.Reap(dst)
		for _, c := range dst[first:] {
			delete(r.inFlight, c.ID)
		}
	}
	return dst, n != 0
}

// Wake makes Await return.
func (r *ReadQueue) Wake() { r.wake.add(1) }

// Close frees the queue. No read may be in flight.
func (r *ReadQueue) Close() {
	_ = r.q.Close() // nothing was written
	r.wake.close()
}
