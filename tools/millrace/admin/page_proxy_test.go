package admin

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPageProxyPassesOnOnlyThePage(t *testing.T) {
	dir, s, cluster := t.TempDir(), New(), &fakeCluster{}
	s.Attach(fakeNode{})
	s.AttachCluster(cluster)
	if err := s.ListenSocket(dir, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	proxy, root := PageProxy(PageSources{Dir: dir})
	_, otherRoot := PageProxy(PageSources{Dir: dir})
	request := func(method, url string) *httptest.ResponseRecorder {
		req, got := httptest.NewRequestWithContext(t.Context(), method, url, nil), httptest.NewRecorder()
		req.Header.Set(HeaderGuard, "1")
		proxy.Handler.ServeHTTP(got, req)
		return got
	}
	const local = "http://127.0.0.1:9640"
	for _, c := range []struct {
		method, url string
		want        int
	}{
		{"GET", local + root, 200},
		{"GET", "http://localhost:1234" + root + "page/page.js", 200},
		{"GET", local + root + "metrics/partitions", 200},
		{"GET", local + "/", 403},
		{"GET", local + "/metrics/partitions", 403},
		{"GET", local + otherRoot + "metrics/partitions", 403},
		{"GET", "http://rebound.example.net:9640" + root + "metrics/partitions", 403},
		{"GET", local + root + "debug/pprof/cmdline", 403},
		{"GET", local + root + "page/../debug/pprof/cmdline", 403},
		{"GET", local + root + "page/..%2Fdebug%2Fpprof%2Fcmdline", 403},
		{"POST", local + root + "cluster/balance", 403},
		{"POST", local + root + "kafka?key=29&version=1", 403},
		{"POST", local + root + "cluster", 403},
	} {
		if got := request(c.method, c.url); got.Code != c.want || c.want != 200 && strings.Contains(got.Body.String(), root) {
			t.Errorf("%s %s: %d %.100s", c.method, c.url, got.Code, got.Body)
		}
	}
	if len(cluster.asked) > 0 {
		t.Errorf("the cluster was changed: %v", cluster.asked)
	}
	if err := s.CloseSocket(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := request("GET", local+root+"page/status"); got.Code != http.StatusBadGateway {
		t.Errorf("without a broker: %d %s", got.Code, got.Body)
	}
}
