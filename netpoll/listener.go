package netpoll

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// listener is one listening socket. Loop 0 accepts its connections and gives each to the loop with the least load. With
// SO_REUSEPORT the kernel would spread them by hash, unevenly for the few connections that carry most of the load.
type listener struct {
	srv  *Server
	fd   int
	addr net.Addr
	o    ListenOptions
	open bool             // registered with loop 0
	late map[int]struct{} // accepted sockets that putOff will close
}

// ListenOptions say how the peers of a listener authenticate.
type ListenOptions struct {
	// TLS returns the configuration for each handshake; nil: plain text.
	TLS func() *tls.Config
	// Login leaves connections untrusted until Conn.Trust. Without it a peer is trusted once it was answered.
	Login bool
	// Refused is called, on any goroutine, for peers whose TLS handshake failed. nil: they are only counted.
	Refused func(remote netip.AddrPort, err error)
	// Limited is called, on the first loop, for connections that a limit refuses. nil: they are only counted.
	Limited func(Refusal)
}

// Listen binds an address ("host:port", port 0 for any free one, "[::]:9092" for IPv4 and IPv6) and returns the address
// that it got. It may be called several times. Before Start, clients wait in the kernel's queue.
func (s *Server) Listen(addr string, o ListenOptions) (net.Addr, error) {
	lc := net.ListenConfig{KeepAlive: -1, Control: func(_, _ string, raw syscall.RawConn) error {
		var failed error
		err := raw.Control(func(fd uintptr) {
			// Accepted sockets inherit these on Linux, which saves system calls for each of them.
			failed = errors.Join(
				unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1),
				unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 60),
				unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 15),
				unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 4),
			)
		})
		return errors.Join(err, failed)
	}}
	// Package net handles names, zones and dual stacks; the listener uses a copy of its descriptor.
	nl, err := lc.Listen(context.Background(), "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("netpoll: %w", err)
	}
	defer func() { _ = nl.Close() }() // the copy of its descriptor stays open
	tcp := nl.(*net.TCPListener)
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil, fmt.Errorf("netpoll: listen on %s: %w", addr, err)
	}
	l := &listener{srv: s, fd: -1, addr: tcp.Addr(), o: o}
	var failed error
	err = raw.Control(func(fd uintptr) {
		if l.fd, failed = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0); failed == nil {
			failed = unix.Listen(l.fd, s.opts.Backlog)
		}
	})
	if err = errors.Join(err, failed); err != nil {
		if l.fd >= 0 {
			_ = unix.Close(l.fd)
		}
		return nil, fmt.Errorf("netpoll: listen on %s: %w", addr, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = unix.Close(l.fd)
		return nil, ErrServerClosed
	}
	s.listeners = append(s.listeners, l)
	if s.accepting {
		s.loops[0].Post((*opening)(l))
	}
	return l.addr, nil
}

// opening starts accepting, on loop 0.
type opening listener

// Run implements Task.
func (k *opening) Run() {
	l := (*listener)(k)
	loop := l.srv.loops[0]
	if l.open || l.fd < 0 {
		return
	}
	// Level triggered: what is left after acceptsMax comes again.
	if err := loop.poller.add(l.fd, unix.EPOLLIN, 0); err != nil {
		loop.Schedule(loop.now+acceptBackoff, k)
		return
	}
	l.open = true
	loop.files[int32(l.fd)] = l.accept
}

// pause stops accepting for millis milliseconds.
func (l *listener) pause(millis int64) {
	loop := l.srv.loops[0]
	if l.open {
		l.open = false
		loop.poller.remove(l.fd)
		delete(loop.files, int32(l.fd))
		loop.Schedule(loop.now+millis, (*opening)(l))
	}
}

// close ends the listener, on loop 0; clients in the kernel's queue are reset.
func (l *listener) close() {
	loop := l.srv.loops[0]
	if l.open {
		loop.poller.remove(l.fd)
		delete(loop.files, int32(l.fd))
		l.open = false
	}
	if l.fd >= 0 {
		_ = unix.Close(l.fd)
		l.fd = -1
	}
	l.closeLate()
}

// accept accepts the connections that wait at the listener.
func (l *listener) accept() {
	s := l.srv
	loop := s.loops[0]
	guarded := l.o.TLS != nil || l.o.Login
	for i := range acceptsMax {
		if guarded && s.strangers.full() {
			if i > 0 {
				return // an event comes if another client waits
			}
			if !s.strangers.makeRoom(loop.now) {
				l.pause(strangerRetry)
				return
			}
		}
		fd, sa, err := unix.Accept4(l.fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch {
		case err == nil:
		case errors.Is(err, unix.EAGAIN):
			return
		case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE):
			loop.counts.noFile++
			peer, reopened := s.spare.refuse(l.fd)
			if peer.IsValid() {
				l.report(Refusal{peer, LimitFiles, openFilesMax()})
			}
			if !reopened {
				l.pause(acceptBackoff)
				return
			}
			continue
		case errors.Is(err, unix.ENOBUFS), errors.Is(err, unix.ENOMEM):
			l.pause(acceptBackoff)
			return
		default:
			continue // the client has gone: ECONNABORTED, EPROTO, EINTR and the like
		}
		remote := addrPort(sa)
		refuse, rest := s.pace(remote.Addr())
		if refuse > 0 {
			l.putOff(fd, refuse)
			loop.counts.refused[LimitRate]++
			l.report(Refusal{Peer: remote, Limit: LimitRate})
			continue
		}
		if refusal, ok := s.limits.enter(remote); !ok {
			_ = unix.Close(fd)
			loop.counts.refused[refusal.Limit]++
			l.report(refusal)
			continue
		}
		loop.counts.accepted++
		s.assign(fd, l, remote)
		if rest > 0 {
			l.pause(rest.Milliseconds())
			return
		}
	}
}

func (l *listener) report(r Refusal) {
	if l.o.Limited != nil {
		l.o.Limited(r)
	}
}

func addrPort(sa unix.Sockaddr) netip.AddrPort {
	switch a := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}

// spareFile is a descriptor that is kept for the case that no other is left. It is closed to accept a client, which is
// then closed at once. Otherwise the client would hang, and the level-triggered listener would spin.
type spareFile struct{ fd int }

func (s *spareFile) open() bool {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC) // needs no file: an empty root has no /dev/null
	if err != nil {
		fd = -1
	}
	s.fd = fd
	return fd >= 0
}

// refuse accepts one client and closes it, and returns its address if there was one. It returns false if the spare
// descriptor is lost.
func (s *spareFile) refuse(listener int) (peer netip.AddrPort, reopened bool) {
	if s.fd < 0 && !s.open() {
		return peer, false
	}
	s.close()
	if fd, sa, err := unix.Accept4(listener, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC); err == nil {
		_ = unix.Close(fd)
		peer = addrPort(sa)
	}
	return peer, s.open()
}

func (s *spareFile) close() {
	if s.fd >= 0 {
		_ = unix.Close(s.fd)
		s.fd = -1
	}
}
