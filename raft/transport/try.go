package transport

import (
	"net"
	"slices"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// tryMax bounds a frame of TryWrite, because the part that a socket does not accept at once is copied.
	tryMax = 256 << 10
	// trySealedMax bounds it with TLS, where the caller's thread also encrypts the frame.
	trySealedMax = 128 << 10
)

// tryState is the state that TryWrite keeps between calls. The write lock guards it.
type tryState struct {
	raw    syscall.RawConn  // nil unless the socket is one of TCP
	send   func(fd uintptr) // sendOnce; kept because a closure per call would be an allocation
	iov    []unix.Iovec
	n      int
	failed error
	rest   []byte // bytes for the socket that end a frame; they must be written before any other frame
}

func (t *tryState) open(socket net.Conn) {
	if tcp, ok := socket.(*net.TCPConn); ok {
		t.raw, _ = tcp.SyscallConn()
		t.send = t.sendOnce
	}
}

// TryWrite writes one frame without blocking. It is a bulk frame if bulk is not nil.
//
// sent is false if nothing was written: another goroutine is writing, the frame is large or includes files, or the
// connection is not TCP. The caller then uses WriteFrame or WriteBulk. rest is true if the socket accepted only
// a part: the remainder was copied, and the caller must arrange for a call of Flush. head and bulk may be reused in
// any case.
func (c *Conn) TryWrite(frameType byte, head []byte, bulk *Bulk) (sent, rest bool, err error) {
	if frameType >= firstOwnType {
		panic("BUG: transport: a stream uses a frame type of the handshake")
	}
	return c.tryWrite(frameType, head, bulk)
}

func (c *Conn) tryWrite(frameType byte, head []byte, bulk *Bulk) (sent, rest bool, err error) {
	if !c.write.TryLock() {
		return false, false, nil
	}
	defer c.write.Unlock()
	t := &c.write.try
	if len(t.rest) > 0 || !c.mayTry(head, bulk) {
		return false, false, nil
	}
	parts, err := c.frameParts(frameType, head, bulk)
	if err != nil {
		return false, false, err
	}
	defer clear(parts)
	if c.sealer != nil {
		err = c.sealer.try(parts)
	} else {
		err = t.write(parts...)
	}
	if err != nil {
		return false, false, c.fail(err)
	}
	return true, len(t.rest) > 0, nil
}

// mayTry reports whether a frame can be sent without blocking. The write lock must be held.
func (c *Conn) mayTry(head []byte, bulk *Bulk) bool {
	size := len(head)
	if bulk != nil {
		if slices.ContainsFunc(bulk.Pieces, isFile) {
			return false
		}
		size += bulk.Size()
	}
	return c.write.try.raw != nil && size <= tryMax && (c.sealer == nil || size <= trySealedMax)
}

// frameParts returns the parts of a frame without files. The write lock must be held.
func (c *Conn) frameParts(frameType byte, head []byte, bulk *Bulk) ([][]byte, error) {
	w := &c.write
	if bulk == nil {
		lead := c.lead(frameHeader, head)
		w.parts = append(w.parts[:0], lead)
		return w.parts, putHeader((*[frameHeader]byte)(lead), frameType, head)
	}
	lead := c.lead(frameHeader+bulkPrefix, head)
	w.parts = append(w.parts[:0], lead)
	for i := range bulk.Pieces {
		w.parts = append(w.parts, bulk.Pieces[i].Mem)
	}
	return w.parts, putBulkHeader(lead, frameType, bulk.Size())
}

// write passes parts to the socket without blocking, and keeps the bytes that it does not accept.
func (t *tryState) write(parts ...[]byte) error {
	t.iov, t.n, t.failed = t.iov[:0], 0, nil
	for _, p := range parts {
		v := unix.Iovec{Base: unsafe.SliceData(p)}
		v.SetLen(len(p))
		t.iov = append(t.iov, v)
	}
	defer clear(t.iov)
	if err := t.raw.Control(t.send); err != nil {
		return err
	}
	if t.failed == nil {
		t.keep(parts)
	}
	return t.failed
}

// sendOnce sends iov, or a part of it. The call cannot block, so it bypasses the scheduler.
func (t *tryState) sendOnce(fd uintptr) {
	msg := unix.Msghdr{Iov: &t.iov[0]}
	msg.SetIovlen(len(t.iov))
	for {
		n, _, errno := unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&msg)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
		switch errno {
		case 0:
			t.n = int(n)
		case unix.EINTR:
			continue
		case unix.EAGAIN:
		default:
			t.failed = errno
		}
		return
	}
}

// keep copies the bytes that the socket did not accept.
func (t *tryState) keep(parts [][]byte) {
	n := t.n
	for _, b := range parts {
		if n >= len(b) {
			n -= len(b)
			continue
		}
		t.rest = append(t.rest, b[n:]...)
		n = 0
	}
}

// Flush writes the remainder that TryWrite left. It may block.
func (c *Conn) Flush() error {
	c.write.Lock()
	defer c.write.Unlock()
	return c.flushRest()
}

// flushRest writes the remainder of the last frame. The write lock must be held.
func (c *Conn) flushRest() error {
	t := &c.write.try
	if len(t.rest) == 0 {
		return nil
	}
	err := c.nextAttempt()
	if err == nil {
		err = c.writeAll(t.rest)
	}
	t.rest = t.rest[:0]
	if err != nil {
		return c.fail(err)
	}
	return nil
}
