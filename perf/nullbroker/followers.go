package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/disk"
)

const (
	// lengthBytes is the size of the field at the start of a replicated write, which has the length of that write.
	lengthBytes = 4
	// dialTimeout is how long a leader waits for a follower to listen.
	dialTimeout = 30 * time.Second
)

// followers are a leader's connections. They block, so that a write passes neither Go's poller nor a second thread.
type followers []*os.File

// dialFollowers connects to processes that run with --follow.
func dialFollowers(addrs []string) (all followers, err error) {
	for _, addr := range addrs {
		c, err := net.DialTimeout("tcp", addr, dialTimeout)
		for deadline := time.Now().Add(dialTimeout); errors.Is(err, unix.ECONNREFUSED) && time.Now().Before(deadline); {
			time.Sleep(20 * time.Millisecond)
			c, err = net.DialTimeout("tcp", addr, dialTimeout)
		}
		var f *os.File
		if err == nil {
			f, err = blocking(c)
		}
		if err != nil {
			all.close()
			return nil, fmt.Errorf("follower %s: %w", addr, err)
		}
		all = append(all, f)
	}
	return all, nil
}

// blocking closes a TCP connection's descriptor, and returns a blocking one that Go's poller does not watch.
func blocking(c net.Conn) (*os.File, error) {
	defer func() { _ = c.Close() }() // the duplicate keeps the connection
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		return nil, err
	}
	var fd int
	var dupErr error
	if err := raw.Control(func(own uintptr) { fd, dupErr = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) }); err != nil || dupErr != nil {
		return nil, errors.Join(err, dupErr)
	}
	if err := unix.SetNonblock(fd, false); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), c.RemoteAddr().String()), nil
}

// send fills in the length field of a write, and sends the write to each follower.
func (all followers) send(write []byte) error {
	for _, f := range all {
		binary.BigEndian.PutUint32(write, uint32(len(write)))
		if _, err := f.Write(write); err != nil {
			return err
		}
	}
	return nil
}

// await returns when each follower has flushed the last write.
func (all followers) await() error {
	var ack [1]byte
	for _, f := range all {
		if _, err := f.Read(ack[:]); err != nil {
			return fmt.Errorf("follower %s: %w", f.Name(), err)
		}
	}
	return nil
}

func (all followers) close() {
	for _, f := range all {
		_ = f.Close()
	}
}

// follow serves one leader after the other on the calling thread, until the listener is closed or a write fails.
func follow(l net.Listener, j *journal) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		leader, err := blocking(c)
		if err != nil {
			return err
		}
		err = j.copyFrom(leader)
		if _ = leader.Close(); j.broken != nil {
			return j.broken
		}
		if !errors.Is(err, io.EOF) {
			fmt.Fprintln(os.Stderr, "nullbroker:", err)
		}
	}
}

// copyFrom flushes and acknowledges the writes of a leader until an error occurs. The leader sends a write only after the
// acknowledgement of the previous one, so a read never gets parts of two, and most writes take one read.
func (j *journal) copyFrom(leader io.ReadWriter) error {
	buf := disk.AlignedAlloc(1 << 20)
	for {
		got, err := io.ReadAtLeast(leader, buf, lengthBytes)
		if err != nil {
			return err
		}
		length := int(binary.BigEndian.Uint32(buf))
		if length < got || int64(length) > j.size {
			return fmt.Errorf("%w: a write of %d bytes for a file of %d", errRequest, length, j.size)
		}
		n := disk.AlignUp(length)
		if n > len(buf) {
			buf = append(disk.AlignedAlloc(n)[:0], buf[:got]...)[:n]
		}
		if _, err := io.ReadFull(leader, buf[got:length]); err != nil {
			return err
		}
		if j.writeNow(buf[:n:n]); j.broken != nil {
			return j.broken
		}
		if _, err := leader.Write(buf[:1]); err != nil {
			return err
		}
	}
}
