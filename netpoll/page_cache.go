package netpoll

import (
	"errors"
	"maps"
	"time"

	"golang.org/x/sys/unix"
)

// A socket refers to the pages that sendfile has given it until the peer has them, and each reference keeps its whole folio in memory.
// So a stalled answer of 1 MiB in 16 scattered ranges can hold 32 MiB. These folios are charged to Options.FileMemory. A range that
// does not fit is copied into the socket, which holds no folio.

const (
	// folioBytes is the size of the largest folio. The kernel does not tell the real size, so each counts as this much.
	folioBytes = 2 << 20
	// longRangeBytes is the length from which a range may use all of Options.FileMemory. Shorter ones leave it half.
	longRangeBytes = 256 << 10
	// copyBytes is how much of a range is copied at a time, and copiedUnsentMax how many unsent bytes the socket takes meanwhile.
	copyBytes       = 128 << 10
	copiedUnsentMax = 512 << 10
	// foliosPeriod is the longest time between two looks at a socket that holds folios.
	foliosPeriod = time.Second
	// nearMicros is the round-trip time below which a peer may be on this machine, for example in another container.
	nearMicros = 30
)

// folio names folioBytes of a file.
type folio struct {
	fd    int
	index int64
}

// heldFolios is the folios to which a connection's socket may refer. Positions count the bytes that the socket has taken.
type heldFolios struct {
	until   map[folio]int64 // the position behind the last byte of each
	timer   Timer           // set while timed
	timed   bool
	copying bool  // the socket has the limit copiedUnsentMax
	asked   int64 // Conn.askedAt at the last look
	acked   int64 // the position that the peer's kernel had confirmed then
	looked  int64 // when that was
	moved   int64 // when the peer was last seen to take bytes, or to have all
}

// sendRange sends the next bytes of a file part.
func (c *Conn) sendRange(p *part) (n int, errno unix.Errno, err error) {
	n = min(p.n, sendfileBytesMax)
	if c.srv.opts.FileMemory > 0 && !c.holdFolios(p, n) {
		return c.copyRange(p)
	}
	if n, errno = sendfile(c.fd, p.fd, p.off, n); n == 0 && errno == 0 {
		err = ErrShortFile
	}
	return n, errno, err
}

// holdFolios charges the folios of the next n bytes of a part, and reports whether they fit.
func (c *Conn) holdFolios(p *part, n int) bool {
	if c.folios == nil {
		c.folios = &heldFolios{until: make(map[folio]int64)}
	}
	h := c.folios
	if h.asked != c.askedAt || h.copying && h.looked != c.loop.now {
		c.releaseFolios()
	}
	limit := c.srv.opts.FileMemory
	if !p.long {
		limit /= 2
	}
	if !h.timed {
		h.timed, h.moved, h.timer = true, c.loop.now, c.loop.After(foliosPeriod, (*releasing)(c))
	}
	for f := (folio{p.fd, p.off / folioBytes}); f.index*folioBytes < p.off+int64(n); f.index++ {
		if _, held := h.until[f]; !held && c.srv.fileMemory.Add(folioBytes) > limit {
			c.srv.fileMemory.Add(-folioBytes)
			return false
		}
		h.until[f] = c.written + int64(n)
	}
	return true
}

// releaseFolios ends the charge of the folios that the peer has taken. The socket of a peer on this machine confirms bytes
// without copying them, so only its next request shows that it has read them.
func (c *Conn) releaseFolios() {
	h := c.folios
	if h.asked, h.looked = c.askedAt, c.loop.now; len(h.until) == 0 {
		return
	}
	queued, err := unix.IoctlGetInt(c.fd, unix.TIOCOUTQ)
	if err != nil {
		return
	}
	taken := c.written - int64(queued)
	if queued == 0 || taken > h.acked {
		h.acked, h.moved = taken, c.loop.now
	}
	if taken > c.askedAt && c.near() {
		taken = c.askedAt
	}
	before := len(h.until)
	maps.DeleteFunc(h.until, func(_ folio, until int64) bool { return until <= taken })
	c.srv.fileMemory.Add(int64(len(h.until)-before) * folioBytes)
}

// near reports whether the peer may be on this machine.
func (c *Conn) near() bool {
	if c.srv.opts.peersAreFar {
		return false
	}
	if c.remote.Addr().IsLoopback() {
		return true
	}
	info, err := unix.GetsockoptTCPInfo(c.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err != nil || info.Min_rtt < nearMicros
}

// releasing looks at a socket that holds folios. While these are scarce, WriteTimeout also holds for an answer that the socket has
// taken completely.
type releasing Conn

// Run implements Task.
func (k *releasing) Run() {
	c := (*Conn)(k)
	h, o := c.folios, &c.srv.opts
	c.releaseFolios()
	if h.timed = len(h.until) > 0; !h.timed {
		return
	}
	h.timer = c.loop.After(foliosPeriod, k)
	if c.loop.now-h.moved >= o.WriteTimeout.Milliseconds() && c.srv.fileMemory.Load() > o.FileMemory/4 {
		c.fail(ErrWriteTimeout)
	}
}

// dropFolios ends the charge of a connection that is closed. The socket of a stalled peer is reset, because it would otherwise keep
// its queue for minutes.
func (c *Conn) dropFolios() {
	h := c.folios
	if h == nil {
		return
	}
	stalled := errors.Is(c.reason, ErrWriteTimeout) || errors.Is(c.reason, ErrSlowReader) || errors.Is(c.reason, ErrIdle)
	if c.releaseFolios(); stalled && len(h.until) > 0 && h.acked < c.written {
		_ = unix.SetsockoptLinger(c.fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	}
	h.timer.Stop()
	c.srv.fileMemory.Add(-int64(len(h.until)) * folioBytes)
	c.folios = nil
}

// copyRange sends the next bytes of a file part through the loop's buffer. What the socket does not take is read again later.
func (c *Conn) copyRange(p *part) (n int, errno unix.Errno, err error) {
	l := c.loop
	if l.copied == nil {
		l.copied = make([]byte, copyBytes)
	}
	b := l.copied[:min(p.n, copyBytes)]
	if err := readFile(p.fd, b, p.off); err != nil {
		return 0, 0, err
	}
	c.setCopying(true)
	n, errno = sendBytes(c.fd, b)
	return n, errno, nil
}

// setCopying sets or lifts the limit copiedUnsentMax. Without it the socket of each stalled peer would hold megabytes of copies.
func (c *Conn) setCopying(on bool) {
	if c.folios == nil || c.folios.copying == on {
		return
	}
	limit := 0 // the system's default
	if c.folios.copying = on; on {
		limit = copiedUnsentMax
	}
	_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, limit)
}
