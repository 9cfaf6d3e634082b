package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestBrowsersAreServedOnlyUnderKnownNames(t *testing.T) {
	s := New()
	s.AllowHosts("Ops.example.com", "*.kafka.example.com")
	if err := s.Listen("127.0.0.1:0", false); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close(t.Context()) }()
	s.Attach(fakeNode{})
	browser := http.Header{"Accept-Encoding": {"gzip, deflate"}}
	const foreign, details = "rebound.example.net:9644", "/metrics/partitions"
	for _, c := range []struct {
		host, path string
		header     http.Header
		served     bool
	}{
		{foreign, details, browser, false},
		{foreign, "/cluster", browser, false},
		{foreign, "/page/topics", browser, false},
		{foreign, "/debug/pprof/cmdline", browser, false},
		{foreign, details, http.Header{"Accept-Encoding": {"gzip, deflate"}, "User-Agent": {"Prometheus/3.0"}, HeaderGuard: {"1"}}, false},
		{foreign, details, http.Header{"Accept-Encoding": {"identity"}, "Range": {"bytes=0-"}}, false},
		{foreign, details, http.Header{"Accept-Encoding": {"gzip"}, "Accept-Language": {""}}, false},
		{"localhost.example.net", details, browser, false},
		{"127.0.0.1.example.net", details, browser, false},
		{"notkafka.example.com", details, browser, false},
		{foreign, details, http.Header{}, false},

		{foreign, "/metrics", browser, true},
		{foreign, "/healthz", browser, true},
		{foreign, "/readyz", browser, true},
		{"10.1.2.3:9644", details, browser, true},
		{"[::ffff:10.1.2.3]", details, browser, true},
		{"localhost:9644", details, browser, true},
		{"node1", details, browser, true},
		{"millrace-0.millrace.kafka.svc.cluster.local.:9644", details, browser, true},
		{"ops.EXAMPLE.com:443", details, browser, true},
		{"a.kafka.example.com", details, browser, true},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.Addr().String()+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Host, req.Header = c.host, c.header
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		refused := resp.StatusCode == http.StatusForbidden && strings.Contains(string(text), "--admin-hosts "+hostName(c.host))
		if c.served && resp.StatusCode != http.StatusOK || !c.served && !refused {
			t.Errorf("%s%s with %v: %s %.80s", c.host, c.path, c.header, resp.Status, text)
		}
	}
}

// Prometheus reaches an address that is not on loopback under names that the broker cannot know.
func TestOtherClientsMayUseAnyNameBeyondLoopback(t *testing.T) {
	handler := checkHost("0.0.0.0:9644", false, nil, http.NotFoundHandler())
	for _, c := range []struct {
		header http.Header
		want   int
	}{
		{http.Header{}, http.StatusNotFound},
		{http.Header{"Accept-Encoding": {"gzip"}}, http.StatusNotFound},
		{http.Header{"Accept-Encoding": {"gzip, deflate"}, "User-Agent": {"Prometheus/3.0"}}, http.StatusForbidden},
		{http.Header{"Accept-Encoding": {"identity"}, "Range": {"bytes=0-"}}, http.StatusForbidden},
		{http.Header{"Accept-Encoding": {"gzip"}, "Accept-Language": {""}}, http.StatusForbidden},
	} {
		req, got := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://kafka.example.net/metrics/partitions", nil), httptest.NewRecorder()
		req.Header = c.header
		if handler.ServeHTTP(got, req); got.Code != c.want {
			t.Errorf("with %v the status is %d, want %d", c.header, got.Code, c.want)
		}
	}
}
