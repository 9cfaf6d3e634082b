package process

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Tests use these ports. They are below those that the kernel assigns to outgoing connections, so that no connection takes
// a broker's port while the broker is down.
const (
	portMin = 20000
	portMax = 32000
)

// FreeAddresses reserves portsAtOnce ports at a time. With portsKept of them it gives its oldest ones again.
const (
	portsAtOnce = 100
	portsKept   = 1000
)

// portLocks is the file in which a process locks one byte for each port that it has reserved. Ports belong to the machine,
// so the path does not follow TMPDIR.
const portLocks = "/tmp/millrace-test-ports.lock"

var ports = &portPool{path: portLocks}

// FreeAddresses returns n different free ports of this machine's loopback address. No other process gets them from this
// package while this one lives.
func FreeAddresses(n int) ([]string, error) { return ports.addresses(n) }

// portPool has the reservations of one process.
type portPool struct {
	path string

	mu    sync.Mutex
	locks []*os.File // one for each reservation, which ends when the file is closed
	own   []int      // the ports of addresses
	next  int        // in own
}

func (p *portPool) addresses(n int) (addresses []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for tries := 0; len(addresses) < n; tries++ {
		if tries == portsKept {
			return nil, fmt.Errorf("no %d free ports among the %d that this process has reserved", n, portsKept)
		}
		if p.next %= portsKept; p.next == len(p.own) {
			first, err := p.reserve(portsAtOnce)
			if err != nil {
				return nil, err
			}
			for i := range portsAtOnce {
				p.own = append(p.own, first+i)
			}
		}
		if port := p.own[p.next]; unused(port) {
			addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", port))
		}
		p.next++
	}
	return addresses, nil
}

// reserve locks the first n consecutive ports that are not locked. The caller holds mu.
func (p *portPool) reserve(n int) (first int, err error) {
	f, err := openShared(p.path)
	if err != nil {
		return 0, fmt.Errorf("reserve ports: %w", err)
	}
	for first = portMin; first+n <= portMax; first += portsAtOnce {
		// The lock belongs to the open file, so it also excludes this process's other reservations.
		err = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Start: int64(first), Len: int64(n)})
		if err == nil {
			p.locks = append(p.locks, f)
			return first, nil
		}
		if !errors.Is(err, unix.EAGAIN) {
			break
		}
	}
	return 0, errors.Join(fmt.Errorf("no %d ports between %d and %d can be reserved in %s", n, portMin, portMax, p.path), err, f.Close())
}

// openShared opens a file that all users may lock. The kernel may refuse O_CREAT for another user's file in /tmp.
func openShared(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, os.ErrExist) {
		return os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW, 0)
	}
	if err != nil {
		return nil, err
	}
	if err := f.Chmod(0o666); err != nil { // whatever the umask is
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// unused reports whether a listener could have a port. The socket does not listen itself: a child that is forked meanwhile
// holds a copy of it until its exec, and that copy would keep the port from its user.
func unused(port int) bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(fd) }() // nothing was written
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) == nil &&
		unix.Bind(fd, &unix.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}) == nil
}
