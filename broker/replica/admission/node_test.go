package admission

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"millrace/engine"
	"millrace/engine/capacity"
	"millrace/engine/disk/simdevice"
)

// wakeUp is the time from a grant or a response to the next step of its flow.
const wakeUp = 50 * time.Microsecond

// groupMax is the size of the engine's largest commit group.
const groupMax = 8 << 20

// node is a broker with one shard on a modelled device. Its admission and its gate are the real ones. It runs in a synctest bubble.
type node struct {
	device *simdevice.Device
	a      *Admission
	began  time.Time
	all    sync.WaitGroup

	// mu stands for the event loop. It guards the rest, all clients and their flows. No goroutine sleeps with it.
	mu       sync.Mutex
	over     bool
	load     engine.Load
	open     commitGroup
	inFlight []*commitGroup
	enough   int
	keeps    bool // the disk has kept files. Without them a commit is an overwrite, and takes one round trip
	newSpace bool // commits go to a kept file, as they do once bulk has come
	clients  int
	timers   time.Duration
	most     limits // the highest that a tick has seen
}

// commitGroup is the engine's group. Two are in flight, or more in a kept file, and they are done in order.
type commitGroup struct {
	bytes         int
	records       []record
	written, done bool
}

type record struct {
	from  *client
	sent  time.Duration
	light bool
}

func newNode(s simdevice.Spec, delay time.Duration) *node {
	n := &node{device: simdevice.New(s), began: time.Now(), keeps: s.Trips > 1}
	n.a = New(Options{Shards: []Shard{n}, Now: n.now, Delay: func() time.Duration { return delay }})
	n.locked(func() { n.repeat(func() time.Duration { return 100 * time.Millisecond }, n.tick) })
	return n
}

// limits are the bytes that the regulators allow in flight.
type limits struct{ budget, window int64 }

func (n *node) tick() {
	n.a.Tick()
	n.most = limits{max(n.most.budget, n.a.Stats().BudgetBytes), max(n.most.window, n.device.Gate.Stats().WindowBytes)}
}

func (n *node) now() time.Duration { return time.Since(n.began) }

// Load implements Shard. Its callers hold mu.
func (n *node) Load() engine.Load {
	l := n.load
	l.Model = n.device.Gate.Model()
	return l
}

func (n *node) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// after runs f on the loop, unless the node has stopped by then. A few nanoseconds keep the order of timers from depending on the
// scheduler. mu must be held.
func (n *node) after(d time.Duration, f func()) {
	n.timers++
	time.AfterFunc(d+n.timers%997, func() {
		n.locked(func() {
			if !n.over {
				f()
			}
		})
	})
}

func (n *node) repeat(gap func() time.Duration, f func()) {
	n.after(gap(), func() { f(); n.repeat(gap, f) })
}

// trace logs the state of the regulators ten times a second.
func (n *node) trace(t *testing.T) {
	m := n.device.Gate.Model()
	n.locked(func() {
		n.repeat(func() time.Duration { return 100 * time.Millisecond }, func() {
			t.Logf("%v: %d MB/s, latencies %v and %v, %+v, %+v",
				n.now(), m.Rate()/1e6, m.Latency(capacity.Commits), m.Latency(capacity.Others), n.a.Stats(), n.device.Gate.Stats())
		})
	})
}

func (n *node) stop() {
	n.locked(func() { n.over = true })
	n.all.Wait()
}

// submit does what Shard.submitNext does. mu must be held.
func (n *node) submit() {
	for writing := 0; n.open.bytes > 0; writing = 0 {
		for _, g := range n.inFlight {
			if !g.written {
				writing += g.bytes
			}
		}
		count := len(n.inFlight)
		if count > 0 && n.open.bytes < n.enough ||
			count >= 2 && (!n.newSpace || count == 16 || writing >= max(int(n.load.Unflushed/3), 256<<10) || n.open.bytes < 128<<10) {
			return
		}
		g, newSpace := new(commitGroup), n.newSpace
		for len(n.open.records) > 0 && g.bytes < groupMax && (!newSpace || g.bytes < max(int(n.load.Unflushed/8), 256<<10)) {
			r := n.open.records[0]
			g.bytes, g.records = g.bytes+r.from.bytes, append(g.records, r)
			n.open.bytes, n.open.records = n.open.bytes-r.from.bytes, n.open.records[1:]
		}
		n.inFlight, n.enough = append(n.inFlight, g), max(g.bytes/2, 4096)
		behind := time.Duration(len(n.inFlight))
		n.all.Go(func() {
			time.Sleep(behind)
			n.device.Commit(max(g.bytes, 4096), newSpace, func() { n.locked(func() { g.written = true; n.submit() }) })
			n.locked(func() { n.finish(g) })
		})
	}
}

// finish answers the records of the groups that are done. mu must be held.
func (n *node) finish(g *commitGroup) {
	for g.written, g.done = true, true; len(n.inFlight) > 0 && n.inFlight[0].done; n.inFlight = n.inFlight[1:] {
		g := n.inFlight[0]
		n.load.Unflushed, n.load.Flushed = n.load.Unflushed-int64(g.bytes), n.load.Flushed+uint64(g.bytes)
		for _, r := range g.records {
			r.from.flow.Answered(r.from.bytes)
			r.from.note(n.now(), r.from.bytes)
			r.from.waits = append(r.from.waits, n.now()-r.sent)
		}
		n.after(wakeUp, func() {
			for _, r := range g.records {
				r.from.inFlight--
				r.from.serve()
			}
			n.submit()
		})
	}
	n.submit()
	n.a.Pump(n)
}

// progress is what a client has got since the last reset.
type progress struct {
	served      int
	last, pause time.Duration // pause is the longest time without progress
	waits       []time.Duration
}

func (p *progress) note(now time.Duration, bytes int) {
	p.served, p.last, p.pause = p.served+bytes, now, max(p.pause, now-p.last)
}

func (p *progress) median() time.Duration {
	if len(p.waits) == 0 {
		return time.Hour
	}
	slices.Sort(p.waits)
	return p.waits[len(p.waits)/2]
}

// client is a producer's connection or a leader's stream, with what package produce does for it.
type client struct {
	n             *node
	flow          *Flow
	bytes, window int
	due           int // requests that it wants to send
	progress

	inFlight int
	unread   []time.Duration // requests in the socket
	queue    []record
	awaits   bool
}

// produce adds a client. It sends so many requests a second at random times, or with 0 as many as its window allows.
func (n *node) produce(flow *Flow, bytes, window int, perSecond float64) *client {
	c := &client{n: n, flow: flow, bytes: bytes, window: window}
	n.locked(func() {
		n.clients++
		random := rand.New(rand.NewPCG(1, uint64(n.clients)))
		n.newSpace = n.newSpace || n.keeps && bytes >= 64<<10
		if perSecond == 0 {
			c.due = 1 << 60
			n.after(time.Duration(n.clients), func() { c.serve(); n.submit() })
			return
		}
		gap := func() time.Duration {
			return time.Duration((0.5 + random.Float64()) / perSecond * float64(time.Second))
		}
		n.repeat(gap, func() { c.due++; c.serve(); n.submit() })
	})
	return c
}

func (c *client) serve() {
	for ; c.inFlight < c.window && c.due > 0; c.inFlight, c.due = c.inFlight+1, c.due-1 {
		c.unread = append(c.unread, c.n.now())
	}
	for len(c.unread) > 0 && (c.flow.stream || !c.awaits || !c.flow.HasTurnReady()) {
		c.queue, c.unread = append(c.queue, record{c, c.unread[0], c.flow.Arrive(c.bytes, c.n.now())}), c.unread[1:]
		c.advance()
	}
}

func (c *client) advance() {
	for n := c.n; len(c.queue) > 0 && !c.awaits; {
		if r := c.queue[0]; r.light || c.flow.Admit(n, c.bytes) {
			n.open.bytes, n.open.records, c.queue = n.open.bytes+c.bytes, append(n.open.records, r), c.queue[1:]
			n.load.Unflushed += int64(c.bytes)
			c.flow.Appended(c.bytes)
			continue
		}
		c.awaits = true
		c.flow.Await(n, c.bytes, func() { n.after(wakeUp, c.resume) })
	}
}

func (c *client) resume() {
	c.awaits = false
	c.flow.Resume()
	c.advance()
	c.flow.Settle()
	c.serve()
	c.n.submit()
}

// read adds a consumer of old records that asks for so many bytes at once.
func (n *node) read(bytes int) *progress {
	p, file, over := new(progress), 0, false
	n.locked(func() { n.clients++; file = n.clients })
	n.all.Go(func() {
		for time.Sleep(time.Duration(file)); !over; time.Sleep(wakeUp) {
			n.device.Read(file, bytes, func(bytes int) { n.locked(func() { p.note(n.now(), bytes) }) })
			n.locked(func() { over = n.over })
		}
	})
	return p
}
