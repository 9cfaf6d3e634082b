package dirs

import (
	"container/list"
	"context"
	"runtime/pprof"
	"sync"
	"time"
)

// A request that needs a disk does not block on it. It queues a Read with the directory, and waits as it would for new records:
//
//	Dir.Go --> the lane's queue, first come first served --> one of the lane's readers --> the Read has ended
//
// So a busy or hanging disk holds only its own readers, and a thousand requests take no more threads than fifty.

// Lane is a kind of Read. Each has its own queue and readers, so that none waits behind those of another.
type Lane uint8

// The lanes.
const (
	Backlog Lane = iota // old records
	Recent              // records for a consumer that keeps up, and has missed the memory
	Search              // offsets by time
	Ahead               // what a Read of another lane will soon need
	lanes
)

// readersMax has the readers of each lane. A directory that is the only one has twice as many.
var readersMax = [lanes]int{Backlog: 16, Recent: 8, Search: 4, Ahead: 3}

// Moment is how long a request waits for a Read before it goes on with its other partitions.
const Moment = 100 * time.Millisecond

// readers runs the Reads of a directory. It has goroutines only while there are any.
type readers struct {
	mu    sync.Mutex // inner to Dirs.mu; also guards Read.place and Read.wake
	lanes [lanes]struct {
		queue   list.List // of *Read
		readers int
	}
	active int           // the readers of all lanes, and the reads of attend
	idle   chan struct{} // nil until close; closed when active is 0
}

// Read is a function that blocks on the disk of a directory.
type Read struct {
	of    *readers
	lane  Lane
	run   func()
	ended chan struct{}
	place *list.Element // nil unless it is queued
	wake  func()
}

// readerRole labels readers in Go's profiles. They would have the label of the event loop that started them.
var readerRole = pprof.WithLabels(context.Background(), pprof.Labels("role", "worker"))

// Go runs f on a reader of a lane, unless the Read is cancelled or the directory closed before its turn. f may never return if the disk
// hangs. Go does not block, except that a simulation runs f at once.
func (dir *Dir) Go(lane Lane, f func()) *Read {
	rs := &dir.readers
	r := &Read{of: rs, lane: lane, run: f, ended: make(chan struct{})}
	if dir.all.o.Simulation != nil {
		f()
		close(r.ended)
		return r
	}
	most := readersMax[lane]
	if !dir.all.Several() {
		most *= 2
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	switch l := &rs.lanes[lane]; {
	case rs.idle != nil:
	case l.readers < most:
		l.readers, rs.active = l.readers+1, rs.active+1
		go rs.serve(r)
	default:
		r.place = l.queue.PushBack(r)
	}
	return r
}

// Crowded reports whether Reads of old records are queued. The disk then has enough to do, and what is read ahead for one consumer would
// wait in memory until all others have had their turn.
func (dir *Dir) Crowded() bool {
	dir.readers.mu.Lock()
	defer dir.readers.mu.Unlock()
	return dir.readers.lanes[Backlog].queue.Len() > 0
}

// serve runs a Read, and then those that are queued in its lane.
func (rs *readers) serve(r *Read) {
	pprof.SetGoroutineLabels(readerRole)
	for l := &rs.lanes[r.lane]; r != nil; {
		r.run()
		rs.mu.Lock()
		close(r.ended)
		wake := r.wake
		if first := l.queue.Front(); first != nil && rs.idle == nil {
			r = l.queue.Remove(first).(*Read)
			r.place = nil
		} else {
			r, l.readers = nil, l.readers-1
			rs.leave()
		}
		if rs.mu.Unlock(); wake != nil {
			wake()
		}
	}
}

// leave ends one activity. mu must be held.
func (rs *readers) leave() {
	if rs.active--; rs.active == 0 && rs.idle != nil {
		close(rs.idle)
	}
}

func (rs *readers) busy() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.active > 0
}

// close lets no further read begin, and waits for those that have begun, because they use the engine's memory.
func (rs *readers) close() {
	rs.mu.Lock()
	if rs.idle == nil {
		if rs.idle = make(chan struct{}); rs.active == 0 {
			close(rs.idle)
		}
	}
	rs.mu.Unlock()
	<-rs.idle
}

// attend is for engine.Engine.AttendReads: the callers that wait for their own reads leave them when the directory goes offline.
func (dir *Dir) attend(read func()) error {
	return dir.Do(func() error {
		rs := &dir.readers
		rs.mu.Lock()
		if rs.idle != nil {
			rs.mu.Unlock()
			return ErrOffline
		}
		rs.active++
		rs.mu.Unlock()
		read()
		rs.mu.Lock()
		defer rs.mu.Unlock()
		rs.leave()
		return nil
	})
}

// Cancel takes the Read out of its queue. It returns false if it has begun. r may be nil.
func (r *Read) Cancel() bool {
	if r == nil {
		return false
	}
	r.of.mu.Lock()
	defer r.of.mu.Unlock()
	if r.place == nil {
		return false
	}
	r.of.lanes[r.lane].queue.Remove(r.place)
	r.place = nil
	return true
}

// Ended reports whether the function has returned, so that its results may be used.
func (r *Read) Ended() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// Await waits a Moment for the end of the Read. If it returns false, wake is called at that end, on the reader.
func (r *Read) Await(wake func()) (ended bool) {
	if r.Ended() {
		return true
	}
	late := time.NewTimer(Moment) // the disk needs real time
	defer late.Stop()
	select {
	case <-r.ended:
		return true
	case <-late.C:
	}
	r.of.mu.Lock()
	defer r.of.mu.Unlock()
	r.wake = wake
	return r.Ended()
}
