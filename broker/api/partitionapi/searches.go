package partitionapi

import (
	"context"
	"maps"
	"slices"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/engine/dirs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A search by time runs on a reader of its data directory, and may then need a download. The request waits for both without its worker.
// Once a search has taken a dirs.Moment, the request goes on with the partitions of the other directories.

// listed is the answer for one partition.
type listed = kmsg.ListOffsetsResponseTopicPartition

// searches are the searches by time of one request.
type searches struct {
	h       *Handlers
	rc      *request.Context
	waiting []*search
	late    map[*dirs.Dir]*dirs.Read // the request begins no other search in the directory until this one has ended
	woken   chan struct{}
}

// search is one partition of the request.
type search struct {
	topic, partition int // its place in the response
	// look returns the answer. Without mayBlock it returns the directory instead if the answer needs a search.
	look func(mayBlock bool) (listed, *dirs.Dir)

	read   *dirs.Read // nil unless it has outlasted its Moment
	result listed     // of that read
}

func (h *Handlers) newSearches(rc *request.Context) *searches {
	return &searches{h: h, rc: rc, late: map[*dirs.Dir]*dirs.Read{}, woken: make(chan struct{}, 1)}
}

// wake makes the waiting searches try again.
func (s *searches) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// try returns the answer for a partition. After REQUEST_TIMED_OUT, wake is called when another try is worth it. waiting must run the
// function that it is given, which waits.
func (s *searches) try(w *search, waiting func(wait func())) listed {
	r, dir := w.look(false)
	if dir == nil {
		return r
	}
	if w.read != nil && w.read.Ended() {
		if w.read = nil; w.result.ErrorCode != errcode.RequestTimedOut { // otherwise its download may have ended meanwhile
			return w.result
		}
	}
	if other := s.late[dir]; w.read != nil || other != nil && !other.Ended() {
		return r
	}
	read, ended := dir.Go(dirs.Search, func() {
		work := s.rc.Clock.Effort(s.rc.Payer)
		w.result, _ = w.look(true)
		work.End()
	}), false
	if waiting(func() { ended = read.Await(s.wake) }); ended {
		return w.result
	}
	w.read, s.late[dir] = read, read
	return r
}

// lateStep is how often a request with a late search looks whether its directory has gone offline, or the broker shuts down.
const lateStep = 250 * time.Millisecond

// complete repeats the waiting searches after each read and download. Those that outlast the timeout keep their error.
func (s *searches) complete(ctx context.Context, timeout time.Duration, resp *kmsg.ListOffsetsResponse) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for len(s.waiting) > 0 && !s.h.view.Draining() {
		var step <-chan time.Time
		if s.someLate() {
			step = time.After(lateStep) // the disk needs real time
		}
		select {
		case <-ctx.Done():
			return
		case <-s.woken:
		case <-step:
		}
		s.waiting = slices.DeleteFunc(s.waiting, func(w *search) bool {
			if ctx.Err() != nil {
				return false
			}
			r := s.try(w, func(wait func()) { wait() })
			resp.Topics[w.topic].Partitions[w.partition] = r
			return r.ErrorCode != errcode.RequestTimedOut
		})
	}
}

func (s *searches) someLate() bool {
	maps.DeleteFunc(s.late, func(_ *dirs.Dir, read *dirs.Read) bool { return read.Ended() })
	return len(s.late) > 0
}

// cancel takes the late searches out of their queues.
func (s *searches) cancel() {
	for _, read := range s.late {
		read.Cancel()
	}
}
