package admin

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A data directory may have a path that is longer than the address of a socket can be.
func TestSocketServesItsUserUnderAnyPath(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("long/", 40))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, SocketName), nil, 0o644); err != nil { // as of a process that was killed
		t.Fatal(err)
	}
	s := New()
	s.Attach(fakeNode{})
	if err := s.ListenSocket(dir, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(dir, SocketName)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	c := NewClient(dir)
	defer c.Close()
	resp, err := kmsg.NewPtrDescribeACLsRequest().RequestWith(t.Context(), c)
	if err != nil || resp.ErrorMessage == nil || *resp.ErrorMessage != "asked in version 1" {
		t.Errorf("answered %+v, %v", resp, err)
	}
	if _, err := kmsg.NewPtrCreateACLsRequest().RequestWith(t.Context(), c); err == nil || !strings.Contains(err.Error(), "older version") {
		t.Errorf("a request that the broker does not know: %v", err)
	}
	if err := s.CloseSocket(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := os.Lstat(filepath.Join(dir, SocketName)); !os.IsNotExist(err) {
		t.Errorf("the socket is left behind: %v", err)
	}
}

func TestOnlyTheBrokersUserAndRootAdminister(t *testing.T) {
	own := uint32(os.Geteuid())
	if !mayAdminister(0) || !mayAdminister(own) || mayAdminister(own+1) {
		t.Error("wrong users")
	}
}

// The address of a broker with an authorizer tells what supervisors need and nothing of topics and clients.
func TestProtectedAddressServesHealthAndMetrics(t *testing.T) {
	s := New()
	if err := s.Listen("127.0.0.1:0", true); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(t.Context()) })
	s.Attach(fakeNode{})
	s.AttachCluster(&fakeCluster{})
	for path, want := range map[string]int{
		"/": 200, "/page/page.js": 200, "/metrics": 200, "/healthz": 200, "/readyz": 200,
		"/metrics/partitions": 403, "/cluster": 403, "/debug/pprof/": 403, "/kafka": 403,
		"/page/topics": 403, "/page/topic": 403, "/page/groups": 403, "/page/group": 403,
	} {
		if code, text := send(t, s, "GET", path, ""); code != want || code == 403 && !strings.Contains(text, SocketName) {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
	for _, path := range []string{"/cluster/finalize", "/kafka?key=29&version=1"} {
		if code, text := send(t, s, "POST", path, "", guard); code != 403 {
			t.Errorf("POST %s: %d %s", path, code, text)
		}
	}
}
