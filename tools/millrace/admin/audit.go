package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/user"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"millrace/broker/request/audit"
	"millrace/broker/security/auth"
	"millrace/raft"
)

// AttachAudit sets the audit trail, which may be nil. It must be called before Attach and AttachCluster, which enable the
// routes that change something.
func (s *Server) AttachAudit(t *audit.Trail) { s.trail.Store(t) }

// addressListener is the listener, in the audit trail, of the requests to the admin address.
const addressListener = "admin"

// kafkaRoute is recorded by the broker, which can decode its body.
const kafkaRoute = "POST /kafka"

type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// audited records the requests that next refuses with 403, and those for all routes of mux with a method that changes
// something. So a new route needs no code for the trail. Its body is recorded whole, and must not have a secret.
func (s *Server) audited(mux *http.ServeMux, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		trail := s.trail.Load()
		if trail == nil {
			next.ServeHTTP(w, r)
			return
		}
		who := actorOf(r)
		r = r.WithContext(audit.WithActor(r.Context(), who))
		out := &outcome{ResponseWriter: w}
		if _, route := mux.Handler(r); changes(route) {
			serveChange(trail, who, route, next, out, r)
		} else {
			next.ServeHTTP(out, r)
		}
		if out.code == http.StatusForbidden {
			recordDenied(trail, who, r, out.err)
		}
	})
}

// recordDenied records a request that was refused before its body was read. The method and the path are the client's text, so they are
// not the action. The body may be meant for another server, so only the node, topic or user that it names is recorded.
func recordDenied(trail *audit.Trail, who audit.Actor, r *http.Request, refusal error) {
	resource, reason := "Path:"+r.URL.Path, fmt.Sprintf("%.20s: %v", r.Method, refusal)
	if r.Method != http.MethodPost {
		trail.Denied(who, "HTTP", resource, reason)
		return
	}
	body, _ := io.ReadAll(io.LimitReader(r.Body, bodyBytesMax)) // a part of a body names nothing
	trail.DeniedChange(who, "HTTP", resource, reason, audit.NewItem(itemOf(body).Resource, nil))
}

// changes reports whether the pattern of a route has a method that changes something.
func changes(route string) bool {
	method, _, found := strings.Cut(route, " ")
	return found && method != http.MethodGet && method != http.MethodHead && route != kafkaRoute
}

// serveChange passes a request to next if the trail can record it.
func serveChange(trail *audit.Trail, who audit.Actor, route string, next http.Handler, out *outcome, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(out, r.Body, bodyBytesMax))
	if err != nil {
		answerError(out, http.StatusBadRequest, fmt.Errorf("body: %w", err))
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	item := itemOf(body)
	change, err := trail.Begin(who, route, item)
	if err != nil {
		answerError(out, http.StatusServiceUnavailable, err)
		return
	}
	next.ServeHTTP(out, r)
	change.End(out.settle(item))
}

// itemOf describes a change by the body of its request. It decodes the body as read does.
func itemOf(body []byte) audit.Item {
	var detail audit.Fields
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	_ = d.Decode(&detail) // the handler refuses a malformed body
	var names struct {
		Node        *int32
		User, Topic string
	}
	_ = json.NewDecoder(bytes.NewReader(body)).Decode(&names)
	switch {
	case names.Topic != "":
		return audit.NewItem("Topic:"+names.Topic, detail)
	case names.User != "":
		return audit.NewItem("User:"+names.User, detail)
	case names.Node != nil:
		return audit.NewItem(fmt.Sprint("Broker:", *names.Node), detail)
	default:
		return audit.NewItem(audit.Cluster, detail)
	}
}

// outcome is a ResponseWriter that keeps the status of an error, and the reason that answerError has sent.
type outcome struct {
	http.ResponseWriter
	code int
	err  error
}

func (o *outcome) WriteHeader(code int) {
	o.code = code
	o.ResponseWriter.WriteHeader(code)
}

// Unwrap is for http.ResponseController.
func (o *outcome) Unwrap() http.ResponseWriter { return o.ResponseWriter }

// settle returns the item with the result of the request.
func (o *outcome) settle(item audit.Item) audit.Item {
	if o.err != nil {
		item.Error = o.err.Error()
	}
	switch {
	case o.code < http.StatusBadRequest:
		item.Result = audit.OK
	case o.code == http.StatusForbidden:
		item.Result = audit.Denied
	case o.code == http.StatusBadRequest: // the body may be meant for another server, and have its secrets
		item = audit.Item{Resource: audit.Cluster, Result: audit.Failed, Error: "the body is not valid"}
	case o.code == http.StatusGatewayTimeout, errors.Is(o.err, context.Canceled), errors.Is(o.err, raft.ErrOutcomeUnknown):
		item.Result = audit.Unknown
	default:
		item.Result = audit.Failed
	}
	return item
}

// actorOf returns the client of a request. The admin address has no authentication.
func actorOf(r *http.Request) audit.Actor {
	if c, ok := r.Context().Value(connKey{}).(*net.UnixConn); ok {
		peer, _ := peerOf(c) // Accept has read it too
		who := localActor(peer)
		who.Client = r.UserAgent()
		return who
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return audit.Actor{Principal: auth.Anonymous.String(), Address: host, Listener: addressListener, Client: r.UserAgent()}
}

// noLogin is the login id of a process that belongs to no login, such as a service.
const noLogin = "4294967295"

// localActor returns the account of a process that has connected to the socket. peer is nil if that is not known.
func localActor(peer *unix.Ucred) audit.Actor {
	who := audit.Actor{Principal: "Local:", Address: "local", Listener: SocketName}
	if peer == nil {
		return who
	}
	who.Principal += accountName(strconv.FormatUint(uint64(peer.Uid), 10))
	if id, err := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", peer.Pid)); err == nil && string(id) != noLogin {
		who.Login = accountName(string(id))
	}
	return who
}

// accountName returns the name of a user id, or the id if it has none.
func accountName(id string) string {
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
