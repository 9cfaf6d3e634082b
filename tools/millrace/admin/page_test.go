package admin

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// A browser gets the page, scripts get the list of routes as ever.
func TestRootIsForPeopleAndForScripts(t *testing.T) {
	s := listen(t)
	get := func(path, accept string) (string, http.Header) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.Addr().String()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Accept", accept)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(text), resp.Header
	}
	if text, _ := get("/", "*/*"); text != "millrace\n\n/metrics\n/metrics/partitions\n/healthz\n/readyz\n/cluster\n/debug/pprof/\n" {
		t.Errorf("a script gets %q", text)
	}
	text, header := get("/", "text/html,application/xhtml+xml,*/*;q=0.8")
	if !strings.HasPrefix(text, "<!doctype html>") || header.Get("Content-Security-Policy") != pagePolicy {
		t.Errorf("a browser gets %q with %v", text, header)
	}
}
