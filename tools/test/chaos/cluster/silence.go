package cluster

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Silence makes a dead node behave like a machine without power, until end is called. The kernel refuses connections to a killed
// process, which tells the others at once that it is gone.
func (c *Cluster) Silence(n *Node) (end func() error, err error) {
	if c.network != nil {
		err = c.setAll(n.ID, c.Cut)
		return func() error { return c.setAll(n.ID, c.Mend) }, err
	}
	var sockets []int
	end = func() (err error) {
		for _, fd := range sockets {
			err = errors.Join(err, unix.Close(fd))
		}
		return err
	}
	for _, address := range n.listens {
		held, err := dropConnections(address)
		if sockets = append(sockets, held...); err != nil {
			return end, fmt.Errorf("silence %s: %w", address, err)
		}
	}
	return end, nil
}

// setAll changes both directions of all links of a node.
func (c *Cluster) setAll(node int, change func(from, to int) error) (err error) {
	for other := range c.ends() {
		if other != node {
			err = errors.Join(err, change(node, other), change(other, node))
		}
	}
	return err
}

// dropConnections listens on a loopback address and fills the listener's queue, so that the kernel drops every further SYN. It returns
// the sockets that it has opened, also after an error.
func dropConnections(address string) (sockets []int, err error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	to := &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	for range 3 { // the listener, and more connections than a backlog of 0 takes
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			return sockets, err
		}
		if sockets = append(sockets, fd); len(sockets) == 1 {
			err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.Bind(fd, to), unix.Listen(fd, 0))
		} else if err = unix.Connect(fd, to); errors.Is(err, unix.EINPROGRESS) {
			err = nil
		}
		if err != nil {
			return sockets, err
		}
	}
	return sockets, nil
}
