package admin

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"millrace/broker/request/audit"
	"millrace/engine/format"
)

// SocketName is the socket in a data directory that serves the broker's user and root. Every user of the socket has
// all rights.
const SocketName = format.SocketName

// ListenSocket opens the socket in a data directory, which the caller must have locked. It replaces the socket of an
// earlier process.
func (s *Server) ListenSocket(dir string, log *slog.Logger) error {
	fail := func(err error) error { return fmt.Errorf("%s in %s: %w", SocketName, dir, err) }
	path, release, err := shortPath(dir)
	if err != nil {
		return fail(err)
	}
	if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
		release()
		return fail(err)
	}
	// The file that bind creates gets the mode of the unbound socket. So other users cannot connect at any moment.
	private := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var chmod error
		if err := c.Control(func(fd uintptr) { chmod = unix.Fchmod(int(fd), 0o600) }); err != nil {
			return err
		}
		return chmod
	}}
	l, err := private.Listen(context.Background(), "unix", path)
	if err != nil {
		release()
		return fail(err)
	}
	mux := http.NewServeMux()
	s.routeHealth(mux, true)
	routePage(mux, allRoutes)
	s.routeDetails(mux)
	mux.Handle("GET /page/records", pageJSON(func(*http.Request) (any, error) { return hiddenData{hiddenSocket}, nil }))
	mux.HandleFunc("POST /kafka", s.kafka)
	s.socket = s.serve(&ownersOnly{l, release, log, s.trail.Load()}, s.audited(mux, mux))
	return nil
}

// CloseSocket removes the socket. It must be called before the data directory is unlocked, because the next process
// may open its own then.
func (s *Server) CloseSocket(ctx context.Context) error {
	if s.socket == nil {
		return nil
	}
	defer func() { s.socket = nil }()
	return s.socket.shutdown(ctx)
}

// DialSocket connects to the broker that runs on a data directory.
func DialSocket(ctx context.Context, dir string) (net.Conn, error) {
	path, release, err := shortPath(dir)
	if err != nil {
		return nil, err
	}
	defer release()
	return new(net.Dialer).DialContext(ctx, "unix", path)
}

// shortPath returns the socket's path through an open descriptor of its directory, because the address of a socket
// has at most 107 bytes. It is valid until release.
func shortPath(dir string) (path string, release func(), err error) {
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", nil, &os.PathError{Op: "open", Path: dir, Err: err}
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", fd, SocketName), func() { _ = unix.Close(fd) }, nil
}

// ownersOnly accepts only the broker's user and root. The mode of the socket has the same effect, but can be changed
// by mistake.
type ownersOnly struct {
	net.Listener
	release func()
	log     *slog.Logger
	trail   *audit.Trail
}

func (l *ownersOnly) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		peer, err := peerOf(c.(*net.UnixConn))
		if err == nil && mayAdminister(peer.Uid) {
			return c, nil
		}
		who := localActor(peer)
		l.trail.AuthenticationFailed(who, "SO_PEERCRED", "the socket is for the broker's user and root")
		l.log.Warn("connection to "+SocketName+" refused: it is for the broker's user and root", "principal", who.Principal, "error", err)
		_ = c.Close() // nothing was sent
	}
}

// Close also removes the file, while the path is valid.
func (l *ownersOnly) Close() error {
	defer l.release()
	return l.Listener.Close()
}

func mayAdminister(user uint32) bool { return user == 0 || user == uint32(os.Geteuid()) }

// peerOf returns the connecting process, with the user that it had then.
func peerOf(c *net.UnixConn) (*unix.Ucred, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	var peer *unix.Ucred
	var failed error
	if err := raw.Control(func(fd uintptr) { peer, failed = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, os.NewSyscallError("getsockopt", failed)
	}
	return peer, nil
}
