package segments

import (
	"cmp"
	"io/fs"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
)

const (
	// A loader has at most so many requests and bytes in flight. That fills a device whose rate times latency is 6 MiB. Beside frequent
	// commits the gate allows less.
	loadDepth, loadBytes = 64, 8 << 20
	// loaderLinger is how long a loader keeps its thread and its queue without work.
	loaderLinger = time.Second
)

// loader reads the extents of one class of the gate. The loads take turns, so that a short one does not wait for the end of a long one.
// It is safe for concurrent use.
type loader struct {
	store *Store
	lane  gate.Lane
	held  atomic.Int64 // nanoseconds for which the gate has kept its next request back

	mu      sync.Mutex
	loads   [][]*extent
	queue   *disk.ReadQueue // nil while no thread runs
	refusal *refusal
	closed  bool
	running sync.WaitGroup
}

// refusal ends the waits of a loader's callers.
type refusal struct {
	begun chan struct{}
	why   error // written before begun is closed
}

func newRefusal() *refusal { return &refusal{begun: make(chan struct{})} }

// refuse fails the extents that the device does not have yet, and all waits. With nil it takes loads again.
func (l *loader) refuse(why error) {
	l.mu.Lock()
	var failed []*extent
	switch refuses := l.refusal.why != nil; {
	case why == nil && refuses:
		l.refusal = newRefusal()
	case why != nil && !refuses:
		l.refusal.why, failed, l.loads = why, slices.Concat(l.loads...), nil
		close(l.refusal.begun)
	}
	l.mu.Unlock()
	l.fail(failed, why)
}

func (l *loader) fail(extents []*extent, why error) {
	for _, x := range extents {
		x.err = why
		l.store.o.Memory.finish(x)
	}
}

// load begins to read extents in their order. Without a queue, as in a simulation, it reads them itself.
func (l *loader) load(extents []*extent) {
	if len(extents) == 0 {
		return
	}
	if queued, refused := l.enqueue(extents); queued {
		return
	} else if refused != nil {
		l.fail(extents, refused)
		return
	}
	for _, x := range extents {
		x.err = x.file.kept.readBlocks(x.file.number, x.blocks, disk.AlignDown(x.from), l.lane)
		l.store.o.Memory.finish(x)
	}
}

func (l *loader) enqueue(extents []*extent) (queued bool, refused error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.store.o.NewReadQueue == nil || l.refusal.why != nil {
		return false, l.refusal.why
	}
	if l.queue == nil {
		q, err := l.store.o.NewReadQueue(loadDepth)
		if err != nil { // descriptors or locked memory are short
			return false, nil
		}
		l.queue = q
		l.running.Go((&loading{loader: l, q: q}).run)
	}
	l.loads = append(l.loads, extents)
	l.queue.Wake()
	return true, nil
}

// await waits until the attempts to read some extents have ended. It returns for how long the gate has caused that wait. After an error
// the caller may only release them.
func (l *loader) await(extents []*extent) (time.Duration, error) {
	began, held := l.store.o.Now(), l.held.Load()
	l.mu.Lock()
	refusal, err := l.refusal, l.refusal.why
	if l.mu.Unlock(); err != nil {
		return 0, err
	}
	var last *extent
	for _, x := range slices.Backward(extents) { // the last one ends last, as a rule, and so the caller wakes once
		if x == last {
			continue
		}
		select {
		case <-x.loaded:
			last = x
		case <-refusal.begun:
			return 0, refusal.why
		}
	}
	return min(time.Duration(l.held.Load()-held), l.store.o.Now().Sub(began).Abs()), nil
}

// next returns an extent of the load whose turn it is, or nil. After close it has failed already.
func (l *loader) next() *extent {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.loads) == 0 {
		return nil
	}
	load := l.loads[0]
	if l.loads[0], l.loads = nil, l.loads[1:]; len(load) > 1 {
		l.loads = append(l.loads, load[1:])
	}
	if l.closed {
		load[0].err = fs.ErrClosed
	}
	return load[0]
}

// retire reports whether the thread may end, because it has no work and has either waited for some or is closed.
func (l *loader) retire(lingered bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.loads) == 0 && (lingered || l.closed) {
		l.queue = nil
		return true
	}
	return false
}

// close waits for the requests in flight. The others fail.
func (l *loader) close() {
	l.mu.Lock()
	if l.closed = true; l.queue != nil {
		l.queue.Wake()
	}
	l.mu.Unlock()
	l.running.Wait()
}

// loading is the state of a loader's thread.
type loading struct {
	*loader
	q        *disk.ReadQueue
	current  *openExtent // not all of it is submitted
	requests map[uint64]request
	lastID   uint64
	bytes    int // of the requests
}

// openExtent is an extent that is being read. It is finished with its last use: one for each request, and one while it is current.
type openExtent struct {
	*extent
	f         *openFile
	submitted int
	uses      int
}

type request struct {
	of    *openExtent
	bytes int
	pass  gate.Pass
}

func (l *loading) run() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer l.q.Close()
	l.requests = make(map[uint64]request)
	var done []disk.Completion
	for woken := true; len(l.requests) > 0 || l.current != nil || !l.retire(!woken); {
		refused := l.submit()
		if len(l.requests) == 0 && l.retire(false) {
			return
		}
		began := l.store.o.Now()
		if done, woken = l.q.Await(done[:0], loaderLinger); refused {
			l.held.Add(int64(l.store.o.Now().Sub(began).Abs()))
		}
		for _, c := range done {
			r := l.requests[c.ID]
			delete(l.requests, c.ID)
			r.pass.Leave()
			l.bytes, r.of.err = l.bytes-r.bytes, cmp.Or(r.of.err, c.Err)
			l.release(r.of)
		}
	}
}

// submit queues as many requests as the limits allow, and reports whether the gate has refused one. It waits for the gate only while it
// holds no pass.
func (l *loading) submit() (refused bool) {
	for len(l.requests) < loadDepth && l.bytes < loadBytes && l.open() {
		x := l.current
		n := min(l.lane.Piece(), len(x.blocks)-x.submitted)
		pass, ok := l.lane.TryEnter(n)
		if !ok && len(l.requests) > 0 {
			return true
		}
		if !ok {
			var held time.Duration
			pass = l.lane.Counting(&held).Enter(n)
			l.held.Add(int64(held))
		}
		l.lastID++
		l.requests[l.lastID], l.bytes = request{x, n, pass}, l.bytes+n
		l.q.Read(x.f, x.blocks[x.submitted:][:n], disk.AlignDown(x.from)+int64(x.submitted), l.lastID)
		if x.uses, x.submitted = x.uses+1, x.submitted+n; x.submitted == len(x.blocks) {
			l.current = nil
			l.release(x)
		}
	}
	return false
}

// open reports whether there is a current extent. It begins no further one while the descriptors are used up, unless it has none.
func (l *loading) open() bool {
	for l.current == nil && (len(l.requests) == 0 || !l.store.files.exhausted()) {
		x := l.next()
		if x == nil {
			break
		}
		var f *openFile
		if x.err == nil {
			f, x.err = l.store.files.acquireKept(x.file)
		}
		if x.err != nil {
			l.store.o.Memory.finish(x)
			continue
		}
		l.current = &openExtent{extent: x, f: f, uses: 1}
	}
	return l.current != nil
}

func (l *loading) release(x *openExtent) {
	if x.uses--; x.uses == 0 {
		x.f.Release()
		l.store.o.Memory.finish(x.extent)
	}
}

// readBlocks reads whole blocks of a kept file, and waits for them.
func (k *KeptFiles) readBlocks(number uint64, blocks []byte, pos int64, lane gate.Lane) error {
	f, err := k.store.files.acquireKept(keptKey{k, number})
	if err != nil {
		return err
	}
	defer f.Release()
	defer lane.Enter(len(blocks)).Leave()
	return format.ReadFull(f, blocks, pos)
}
