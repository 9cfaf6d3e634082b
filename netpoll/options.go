package netpoll

import (
	"fmt"
	"net/netip"
	"time"
)

// Options of a Server. The zero value of a field means its default.
type Options struct {
	Loops int // event loops, each with a thread; default 1
	// CPUs are the CPUs to which the first loops are bound, one each. A loop stays unbound if another process's loop
	// has its CPU, or if this process may not run there, or only there. Loops beyond the end of the list are unbound.
	CPUs []int
	// OnThread, if set, is called on the locked thread of each loop before its first turn, for example to bind it.
	OnThread      func(loop int)
	MaxFrameBytes int // payload of the largest frame; default 100 MiB (socket.request.max.bytes)
	MaxConns      int // connections over all; default 20,000
	// MaxConnsPerIP limits the connections of one address; default MaxConns.
	MaxConnsPerIP int
	// Pace, if set, is called for each new connection, on the first loop. If refuse is above 0, the connection is
	// closed after that time without having been read. The listener accepts nothing more for the time rest.
	Pace func(peer netip.Addr) (refuse, rest time.Duration)
	// ConnMemory limits what one connection may hold in delivered frames and unsent answers before it is no longer read. It also
	// limits what may be copied for a peer that does not read its answers. Default MaxFrameBytes, at least 1 MiB.
	ConnMemory int64
	// TotalMemory limits half frames, delivered frames and unsent answers of all
	// connections; default MaxFrameBytes + MaxFrameBytes/4, at least 32 MiB. It is
	// raised to what one frame of MaxFrameBytes needs.
	TotalMemory int64
	// FileMemory limits the page cache that sockets hold for ranges of files. Beyond it ranges are copied. Default: no limit.
	FileMemory   int64
	IdleTimeout  time.Duration // default 10 minutes (connections.max.idle.ms)
	FrameTimeout time.Duration // for a frame to be complete; default 30 s
	WriteTimeout time.Duration // for a peer to take any byte of an answer; default 60 s
	// PinTimeout is how long an answer that the peer does not take may refer to memory of others; default 20 ms;
	// negative: not at all.
	PinTimeout time.Duration
	// LoginTimeout is for the TLS handshake and the login together. MaxStrangers limits the connections before their
	// end, over all listeners.
	LoginTimeout time.Duration // default 10 s
	MaxStrangers int           // default 1,000
	MaxInflight  int           // frames delivered and not yet answered, per connection; default 128
	Backlog      int           // of listen(2); default 4096, capped by net.core.somaxconn

	shedAge     time.Duration // a half frame older than this may be closed when others wait for memory; default 1 s
	peersAreFar bool          // for tests: no peer counts as one on this machine
}

const (
	defaultFrameBytesMax  = 100 << 20
	defaultTotalMemoryMin = 32 << 20

	landingBytes     = 256 << 10 // a chunk that small frames of all connections land in
	recvWindowBytes  = 64 << 10  // asked of one recv into the landing chunk
	recvScarceBytes  = 1 << 10   // the same when memory is scarce
	recvBudgetBytes  = 256 << 10 // read from one connection in one turn
	sendBudgetBytes  = 1 << 20   // written to one connection in one turn
	sendfileBytesMax = 256 << 10 // of one sendfile call: it runs on the loop
	iovecsMax        = 1024      // of one sendmsg
	eventsMax        = 256       // of one epoll_wait
	eventsAtOnce     = 8         // between two looks at the time
	turnShare        = 2 * time.Millisecond
	acceptsMax       = 64 // of one listener in one turn

	frameRateMin  = 32 << 10               // bytes a second that a half frame must bring after FrameTimeout
	claimPart     = 128                    // a peer that was answered before claims a whole frame when this part of it has come
	knownPatience = 5                      // multiplies Options.shedAge for a peer that was answered before
	knownRate     = 4 << 20                // bytes a second at which the half frame of such a peer is not shed
	queuedShare   = 24                     // the half frames that wait for their turn without ageing hold at most this part of the memory
	retryPause    = 2                      // ms between two attempts of connections that were refused memory
	acceptBackoff = 100                    // ms without accepting when the process has no descriptor left
	lingerTime    = time.Second            // for a peer to take its last answers
	arrivalTime   = 100 * time.Millisecond // within it, between two checks whether the peer's kernel has them
	trimPeriod    = 1000                   // ms between two trims of free chunks
)

func (o *Options) complete() error {
	set := func(v *int, d int) {
		if *v == 0 {
			*v = d
		}
	}
	after := func(v *time.Duration, d time.Duration) {
		if *v == 0 {
			*v = d
		}
	}
	set(&o.Loops, 1)
	set(&o.MaxFrameBytes, defaultFrameBytesMax)
	set(&o.MaxConns, 20_000)
	set(&o.MaxConnsPerIP, o.MaxConns)
	set(&o.MaxInflight, 128)
	set(&o.Backlog, 4096)
	after(&o.IdleTimeout, 10*time.Minute)
	after(&o.FrameTimeout, 30*time.Second)
	after(&o.WriteTimeout, time.Minute)
	after(&o.PinTimeout, 20*time.Millisecond)
	after(&o.LoginTimeout, 10*time.Second)
	after(&o.shedAge, time.Second)
	set(&o.MaxStrangers, 1000)
	if o.Loops < 0 || o.MaxFrameBytes < 0 || o.MaxConns < 0 || o.MaxConnsPerIP < 0 || o.MaxInflight < 0 || o.Backlog < 0 ||
		o.ConnMemory < 0 || o.TotalMemory < 0 || o.IdleTimeout < 0 || o.FrameTimeout < 0 || o.WriteTimeout < 0 ||
		o.LoginTimeout < 0 || o.MaxStrangers < 0 || o.FileMemory < 0 {
		return fmt.Errorf("netpoll: a negative limit in %+v", *o)
	}
	if o.MaxFrameBytes > 1<<31-1 {
		return fmt.Errorf("netpoll: frames of %d bytes do not fit Kafka's size field", o.MaxFrameBytes)
	}
	frame := int64(o.MaxFrameBytes)
	if o.ConnMemory == 0 {
		o.ConnMemory = max(frame, 1<<20)
	}
	if o.TotalMemory == 0 {
		o.TotalMemory = max(frame+frame/4, defaultTotalMemoryMin)
	}
	// The largest frame must be possible: its chunk, and the eighth that must stay free.
	o.TotalMemory = max(o.TotalMemory, frame+frame/6+4<<20)
	return nil
}
