package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/monitor/overview"
	"millrace/broker/request/audit"
)

// Node is the part of a broker that the server uses.
type Node interface {
	Ready() bool
	NotReady() string // what the broker waits for; "" if it is ready
	WriteMetrics(w io.Writer)
	WriteClientMetrics(w io.Writer, named bool)
	WritePartitionMetrics(ctx context.Context, w io.Writer)
	Overview() *overview.Collector
	kmsg.Requestor
}

// Server answers the admin requests of one process. It is safe for concurrent use, except that Listen, ListenSocket,
// CloseSocket and Close must be called by one goroutine.
type Server struct {
	hosts       []string                      // see AllowHosts
	tokenFile   string                        // see AllowTokens
	tcp, socket *listening                    // nil if not open
	node        atomic.Pointer[Node]          // nil until Attach
	cluster     atomic.Pointer[Cluster]       // nil until AttachCluster
	tier        atomic.Pointer[tiering]       // nil until AttachTier
	verifier    atomic.Pointer[Verifier]      // nil until AttachVerifier
	trail       atomic.Pointer[audit.Trail]   // nil until AttachAudit, and if there is none
	records     atomic.Pointer[recordsAccess] // never nil
	state       atomic.Pointer[string]        // why the broker is not ready, while it starts or ends
	failed      atomic.Pointer[error]
	started     time.Time
}

// listening is an open listener with its HTTP server.
type listening struct {
	net.Listener
	http *http.Server
}

// Limits of a connection. All requests are small, and a client that stalls is disconnected.
const (
	headerTimeout  = 5 * time.Second
	idleTimeout    = 60 * time.Second
	headerBytesMax = 16 << 10
)

// New returns a server that does not listen yet.
func New() *Server {
	s := &Server{started: time.Now()}
	s.SetState("starting: recovering the log")
	s.HideRecords(HiddenOff)
	return s
}

// Listen opens the server on addr and serves until Close. A protected server answers only requests that change
// nothing and reveal nothing about topics, groups and clients, because anyone who can connect may send them. Only the metrics have
// such names, for a request with a token (see AllowTokens).
func (s *Server) Listen(addr string, protected bool) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("admin address: %w", err)
	}
	mux := http.NewServeMux()
	s.routeHealth(mux, !protected)
	if protected {
		routePage(mux, publicRoutes)
		s.routePublicPage(mux)
		mux.HandleFunc("GET /metrics/partitions", s.partitionMetricsByToken)
		mux.HandleFunc("/", elsewhere)
	} else {
		routePage(mux, allRoutes)
		s.routeDetails(mux)
		mux.Handle("GET /page/records", pageJSON(s.addressRecords))
	}
	var handler http.Handler = mux
	if !protected {
		handler = checkHost(addr, l.Addr().(*net.TCPAddr).IP.IsLoopback(), s.hosts, mux)
	}
	s.tcp = s.serve(l, s.audited(mux, handler))
	return nil
}

// serve answers the connections of l until it is closed.
func (s *Server) serve(l net.Listener, handler http.Handler) *listening {
	on := &listening{l, newHTTPServer(handler)}
	on.http.ConnContext = withConn
	go func() {
		if err := on.http.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) {
			s.Fail(fmt.Errorf("admin server: %w", err))
		}
	}()
	return on
}

func newHTTPServer(handler http.Handler) *http.Server {
	return &http.Server{Handler: handler, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: headerBytesMax}
}

// routeHealth adds the routes for supervisors and Prometheus. The metrics name clients only if named is set, or the
// request has a token.
func (s *Server) routeHealth(mux *http.ServeMux, named bool) {
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) { s.metrics(w, named || s.checkToken(r) == nil) })
	mux.HandleFunc("GET /healthz", s.healthz)
	mux.HandleFunc("GET /readyz", s.readyz)
}

// routeDetails adds the routes that reveal topics, groups and nodes, or change something.
func (s *Server) routeDetails(mux *http.ServeMux) {
	mux.HandleFunc("GET /metrics/partitions", s.partitionMetrics)
	s.routeCluster(mux)
	s.routeTier(mux)
	s.routeFullPage(mux)
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/mutex", mutexProfile)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
}

// elsewhere answers all other requests to a protected address.
func elsewhere(w http.ResponseWriter, _ *http.Request) {
	answerError(w, http.StatusForbidden, errors.New("this broker has TLS, SASL or an authorizer, so this address serves "+strings.Join(publicRoutes, ", ")+" only. The rest is at "+SocketName+" in its data directory, for the broker's user and root: curl --unix-socket DIRECTORY/"+SocketName+" http://localhost/, or in a browser: millrace page"))
}

// Addr returns the address that the server listens on, nil if there is none.
func (s *Server) Addr() net.Addr {
	if s.tcp == nil {
		return nil
	}
	return s.tcp.Addr()
}

// Attach sets the started broker, which then provides readiness and metrics.
func (s *Server) Attach(n Node) {
	s.node.Store(&n)
	s.state.Store(nil)
}

// SetState sets the reason why the process is not ready.
func (s *Server) SetState(why string) { s.state.Store(&why) }

// Fail makes /healthz return an error until the process ends.
func (s *Server) Fail(err error) { s.failed.Store(&err) }

// Close stops the server. When ctx ends, requests in progress, such as a profile, are aborted.
func (s *Server) Close(ctx context.Context) error {
	err := s.CloseSocket(ctx)
	if s.tcp != nil {
		err = errors.Join(err, s.tcp.shutdown(ctx))
	}
	return err
}

func (l *listening) shutdown(ctx context.Context) error {
	if err := l.http.Shutdown(ctx); err != nil {
		return errors.Join(err, l.http.Close())
	}
	return nil
}

const metricsType = "text/plain; version=0.0.4; charset=utf-8"

func (s *Server) metrics(w http.ResponseWriter, named bool) {
	w.Header().Set("Content-Type", metricsType)
	ready := 0
	if n := s.node.Load(); n != nil {
		(*n).WriteMetrics(w)
		(*n).WriteClientMetrics(w, named)
		if (*n).Ready() && s.state.Load() == nil {
			ready = 1
		}
	}
	writeProcessMetrics(w, ready, time.Since(s.started))
}

func (s *Server) partitionMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", metricsType)
	if n := s.node.Load(); n != nil {
		(*n).WritePartitionMetrics(r.Context(), w)
	}
}

func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	if err := s.failed.Load(); err != nil {
		http.Error(w, "failed: "+(*err).Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

func (s *Server) readyz(w http.ResponseWriter, _ *http.Request) {
	switch why, err, n := s.state.Load(), s.failed.Load(), s.node.Load(); {
	case err != nil:
		http.Error(w, "failed: "+(*err).Error(), http.StatusServiceUnavailable)
	case why != nil:
		http.Error(w, *why, http.StatusServiceUnavailable)
	case n == nil:
		http.Error(w, "not ready", http.StatusServiceUnavailable)
	default:
		if why := (*n).NotReady(); why != "" {
			http.Error(w, why, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ready")
	}
}
