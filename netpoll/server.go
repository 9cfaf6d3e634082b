package netpoll

import (
	"context"
	"fmt"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/rush"
)

// Handler handles the events of connections, on the loop of each. Its methods must not block.
type Handler interface {
	OnOpen(c *Conn)
	// OnFrame owns f; see Frame.Release and Conn.PutBack.
	OnFrame(c *Conn, f Frame)
	// OnClose is the last call for c. reason is what Close was given: io.EOF
	// when the peer has closed its side.
	OnClose(c *Conn, reason error)
}

// Server is a set of loops, their listeners and connections. It is safe for
// concurrent use.
type Server struct {
	opts    Options
	handler Handler
	loops   []*Loop
	memory  *memory
	limits  limits
	// strangers are connections before the end of their login. shaking limits the TLS handshakes that compute.
	strangers *strangers
	shaking   *rush.Gate
	keyBytes  int64 // keyBytesMax, or less for tests
	spare     spareFile
	nextID    atomic.Uint64
	open      []atomic.Int64 // connections of each loop
	// measured is the number of connections that have caused the loops' load, as of measuredAt. Loop 0 only.
	measured   int64
	measuredAt time.Duration

	trimming atomic.Bool

	_          cacheLine
	fileMemory atomic.Int64 // what is used of Options.FileMemory

	mu        sync.Mutex
	listeners []*listener
	running   bool
	accepting bool
	closed    bool
}

// New creates the loops; they run after Start or StartLoops.
func New(o Options, h Handler) (*Server, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	s := &Server{
		opts: o, handler: h,
		memory:    newMemory(o.TotalMemory, o.Loops),
		limits:    limits{max: o.MaxConns, maxPerIP: o.MaxConnsPerIP, perIP: map[netip.Addr]int{}},
		strangers: newStrangers(o.MaxStrangers),
		// Clients that all connect again at once must not take the cores from the loops.
		shaking:  rush.NewGate(max(1, runtime.NumCPU()/2)),
		keyBytes: keyBytesMax,
		spare:    spareFile{fd: -1},
		open:     make([]atomic.Int64, o.Loops),
	}
	start := time.Now() // the origin of all loops' clocks
	for i := range o.Loops {
		l, err := newLoop(s, i, start)
		if err != nil {
			for _, l := range s.loops {
				l.poller.close()
			}
			return nil, err
		}
		s.loops = append(s.loops, l)
	}
	if !s.spare.open() {
		for _, l := range s.loops {
			l.poller.close()
		}
		return nil, fmt.Errorf("netpoll: no spare descriptor: %w", unix.EMFILE)
	}
	s.memory.onFree = func() {
		for _, l := range s.loops {
			l.Post((*retrying)(l))
		}
	}
	return s, nil
}

// Loops are the server's loops, the same ones from New to the end.
func (s *Server) Loops() []*Loop { return s.loops }

// TotalMemory returns the budget that is in force for Options.TotalMemory.
func (s *Server) TotalMemory() int64 { return s.memory.total }

// StartLoops runs the loops without accepting connections yet.
func (s *Server) StartLoops() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.startLoops()
}

func (s *Server) startLoops() {
	if s.running || s.closed {
		return
	}
	s.running = true
	for _, l := range s.loops {
		goOnThread(fmt.Sprint("loop-", l.index), l.run)
	}
}

// Start runs the loops, if StartLoops has not, and accepts clients.
func (s *Server) Start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.startLoops()
	if s.accepting || s.closed {
		return
	}
	s.accepting = true
	for _, l := range s.listeners {
		s.loops[0].Post((*opening)(l))
	}
}

// LimitConns changes MaxConns and MaxConnsPerIP; 0 admits no connection here. ofIP has the addresses with a limit of
// their own instead of perIP, and must not change afterwards. Connections above the new limits stay open.
func (s *Server) LimitConns(total, perIP int, ofIP map[netip.Addr]int) {
	s.limits.set(total, perIP, ofIP)
}

// assign gives the socket fd, which from accepted, to the loop with the least load.
func (s *Server) assign(fd int, from *listener, remote netip.AddrPort) {
	least := s.leastLoaded(s.loops[0].time)
	s.open[least].Add(1)
	l := s.loops[least]
	id := s.nextID.Add(1)
	c := &Conn{
		loop: l, srv: s, from: from, fd: fd, id: id, remote: remote, maxFrame: s.opts.MaxFrameBytes,
		trusted: !from.o.Login,
		gen:     uint32(id%(1<<32-1)) + 1, // never 0
	}
	if from.o.TLS != nil {
		c.trusted = false
		c.tls = &secure{c: c, hand: newHandshake(s.shaking)}
	}
	if !c.trusted {
		c.lastActivity.Store(s.loops[0].now)
		s.strangers.enter(c)
	}
	if least == 0 {
		c.adopt()
		return
	}
	l.Post((*adopting)(c))
}

// adopting adds a connection to its loop.
type adopting Conn

// Run implements Task.
func (k *adopting) Run() { (*Conn)(k).adopt() }

func (c *Conn) adopt() {
	l := c.loop
	c.active, c.progressed = l.now, l.now
	l.conns[int32(c.fd)] = c
	if !c.trusted {
		c.admitStranger()
	}
	err := l.poller.add(c.fd, connEvents, c.gen)
	if c.tls == nil {
		c.open()
	}
	if err != nil {
		c.fail(err)
	} else if l.drain {
		c.Close(ErrServerClosed)
	}
}

// open calls OnOpen, at once or after the TLS handshake.
func (c *Conn) open() {
	c.active = c.loop.now
	c.idle = c.loop.After(c.srv.opts.IdleTimeout, (*idling)(c))
	c.srv.handler.OnOpen(c)
}

// left removes a closed connection from the counts.
func (s *Server) left(c *Conn) {
	s.open[c.loop.index].Add(-1)
	s.limits.leave(c.remote.Addr())
}

// Drain stops accepting connections and delivering frames. It lets every delivered request be answered and every answer be sent,
// and then closes the connections. If ctx ends first, it closes the remaining ones at once. The loops keep running.
func (s *Server) Drain(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	running := s.running
	listeners := s.listeners
	s.listeners = nil
	s.mu.Unlock()
	if !running {
		for _, l := range listeners {
			_ = unix.Close(l.fd)
		}
		return nil
	}
	s.onLoops(s.loops[:1], func(*Loop) {
		for _, l := range listeners {
			l.close()
		}
	})
	if s.drainLoops(ctx) {
		return nil
	}
	s.onLoops(s.loops, (*Loop).closeAll)
	<-s.limits.empty()
	return ctx.Err()
}

// Shutdown is Drain and then the end of the loops. After it has returned, no method of the handler runs, and posted
// tasks are dropped.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.Drain(ctx)
	s.mu.Lock()
	running := s.running
	s.running = false
	s.mu.Unlock()
	for _, l := range s.loops {
		if !running {
			l.mu.Lock()
			l.ended = true
			l.mu.Unlock()
			continue
		}
		l.Post((*stopping)(l))
	}
	for _, l := range s.loops {
		if running {
			<-l.done
		}
	}
	s.spare.close()
	return err
}

// stopping ends a loop.
type stopping Loop

// Run implements Task.
func (k *stopping) Run() { k.stopped = true }

// drainLook is how often Drain checks for connections that have nothing left to wait for.
const drainLook = 100 * time.Millisecond

// drainLoops waits until no connection is left and reports whether that came before the end of ctx.
func (s *Server) drainLoops(ctx context.Context) bool {
	empty := s.limits.empty()
	look := time.NewTicker(drainLook)
	defer look.Stop()
	for {
		s.onLoops(s.loops, (*Loop).startDrain)
		select {
		case <-empty:
			return true
		case <-ctx.Done():
			return false
		case <-look.C:
		}
	}
}

// startDrain closes the connections that have nothing left to wait for. Drain calls it repeatedly.
func (l *Loop) startDrain() {
	l.drain = true
	for _, c := range l.conns {
		switch {
		case c.slots.inflight() == 0 && !c.unsent():
			c.Close(ErrServerClosed)
		case c.unsent() && !c.stuck:
			l.markDirty(c)
		}
	}
}

// closeAll closes every connection, including those that linger.
func (l *Loop) closeAll() {
	for _, c := range l.conns {
		if c.lingering {
			c.leave()
		} else {
			c.broken = true
			c.Close(ErrServerClosed)
		}
	}
}

// onLoops runs f on each loop's thread and waits for all of them.
func (s *Server) onLoops(loops []*Loop, f func(*Loop)) {
	var wg sync.WaitGroup
	for _, l := range loops {
		wg.Add(1)
		l.Post(taskFunc(func() {
			f(l)
			wg.Done()
		}))
	}
	wg.Wait()
}

type taskFunc func()

// Run implements Task.
func (f taskFunc) Run() { f() }

// scheduleTrim makes sure that unused chunks are given back to the kernel some time later. Any loop may call it.
func (s *Server) scheduleTrim() {
	if s.trimming.Load() || !s.trimming.CompareAndSwap(false, true) {
		return
	}
	s.loops[0].Post((*trimming)(s))
}

// trimming runs on loop 0.
type trimming Server

// Run implements Task.
func (k *trimming) Run() {
	s := (*Server)(k)
	l := s.loops[0]
	l.Schedule(l.now+trimPeriod, taskFunc(s.trim))
}

func (s *Server) trim() {
	more := s.memory.trim()
	s.trimming.Store(false)
	s.emptyStocks()                                                  // after the flag, so that whatever a stock takes from now on schedules the next trim
	inUse := s.memory.used.Load() > int64(len(s.loops)*landingBytes) // will be idle some time
	if more || inUse || s.memory.idle.Load() > 0 {
		s.scheduleTrim()
	}
}
