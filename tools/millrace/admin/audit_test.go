package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/broker/request/audit"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

// auditedServer returns a server with a trail in dir, and a function that closes the trail and returns its lines.
func auditedServer(t *testing.T, dir string) (*Server, func(action string) []audit.Line) {
	path, log := filepath.Join(dir, "audit.log"), slog.New(slog.DiscardHandler)
	trail := must.Get(audit.Open(audit.Options{File: path, Pending: filepath.Join(dir, audit.PendingName), Logger: log, Now: time.Now}))
	done := sync.OnceFunc(trail.Close)
	t.Cleanup(done)
	s := listen(t)
	s.AttachAudit(trail)
	s.Attach(fakeNode{})
	s.AttachCluster(&fakeCluster{})
	must.OK(t, s.ListenSocket(dir, log))
	return s, func(action string) []audit.Line {
		done()
		return testcluster.AuditLines(t, path, action)
	}
}

var (
	routeInSource  = regexp.MustCompile(`Handle(?:Func)?\("([^"]*)",|\bpost\("([^"]*)"`)
	secretInSource = regexp.MustCompile(`(?s)\w+Request struct \{[^}]*json:"(\w*(password|secret|token|credential|login)\w*)`)
)

// changingRoutes returns the patterns in this package's source that can change something.
func changingRoutes(t *testing.T) (routes []string) {
	for _, name := range must.Get(filepath.Glob("*.go")) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		source := string(must.Get(os.ReadFile(name)))
		if m := secretInSource.FindStringSubmatch(source); m != nil {
			t.Errorf("%s: a request has the field %s, and the audit trail records whole bodies: hide it in itemOf", name, m[1])
		}
		for _, m := range routeInSource.FindAllStringSubmatch(source, -1) {
			switch route := m[1]; {
			case m[2] != "":
				routes = append(routes, "POST /cluster/"+m[2])
			case changes(route):
				routes = append(routes, route)
			case !strings.Contains(route, " ") && route != "/" && !strings.HasPrefix(route, "/debug/pprof/"):
				t.Errorf("%s: the route %s has no method, so the audit trail cannot tell whether it changes something: write GET or POST before it", name, route)
			}
		}
	}
	return routes
}

func TestEveryChangingRouteIsRecorded(t *testing.T) {
	dir := t.TempDir()
	s, lines := auditedServer(t, dir)
	socket := &http.Client{Transport: SocketTransport(dir)}
	defer socket.CloseIdleConnections()
	routes := changingRoutes(t)
	if !slices.Contains(routes, "POST /cluster/drain") || !slices.Contains(routes, "POST /cluster/tier/claim") {
		t.Fatalf("the routes are not found in the source any more: %q", routes)
	}
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		send(t, s, method, path, "{}", guard)
		req := must.Get(http.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader("{}")))
		req.Header.Set(HeaderGuard, "1")
		must.OK(t, must.Get(socket.Do(req)).Body.Close())
	}
	local := "Local:" + accountName(fmt.Sprint(os.Geteuid()))
	for _, route := range routes {
		if l := lines(route); len(l) != 2 || l[0].Address != "127.0.0.1" || l[0].Listener != addressListener || l[1].Principal != local || l[1].Listener != SocketName {
			t.Errorf("%s, over the address and over the socket, has left %+v", route, l)
		}
	}
}

func TestRoutesAreRecordedWithTheirResults(t *testing.T) {
	dir := t.TempDir()
	s, lines := auditedServer(t, dir)
	send(t, s, "GET", "/cluster", "")
	send(t, s, "POST", "/cluster/remove", `{"node": 4, "force": true}`, guard)
	send(t, s, "POST", "/cluster/remove", `{"node": 4, "password": "hunter2"}`, guard)
	send(t, s, "POST", "/cluster/remove", `{"node": 4}`)
	pending := filepath.Join(dir, audit.PendingName)
	must.OK(t, os.RemoveAll(pending))
	must.OK(t, os.WriteFile(pending, nil, 0o600))
	if code, text := send(t, s, "POST", "/cluster/remove", `{"node": 5}`, guard); code != http.StatusServiceUnavailable || !strings.Contains(text, "audit trail") {
		t.Errorf("a change that cannot be recorded: %d %s", code, text)
	}
	var got []string
	for _, l := range lines("") {
		got = append(got, fmt.Sprint(l.Action, " ", l.Resource, " ", l.Result, string(l.Detail)))
	}
	if want := []string{
		`POST /cluster/remove Broker:4 ok{"force":true,"node":4}`, "POST /cluster/remove Cluster:kafka-cluster failed",
		`HTTP Path:/cluster/remove denied{"target":"Broker:4"}`, "POST /cluster/remove * failed",
	}; !slices.Equal(got[1:len(got)-1], want) {
		t.Errorf("%q", got)
	}
}
