package admin

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

func (fakeNode) WriteClientMetrics(w io.Writer, named bool) {
	if named {
		fmt.Fprintln(w, `throttled{user="alice"} 1`)
	}
}

func TestOnlyAProtectedAddressHidesTheNamesOfClients(t *testing.T) {
	for _, protected := range []bool{false, true} {
		s, dir := New(), t.TempDir()
		s.Attach(fakeNode{})
		t.Cleanup(func() { _ = s.Close(t.Context()) })
		if err := s.Listen("127.0.0.1:0", protected); err != nil {
			t.Fatal(err)
		}
		if err := s.ListenSocket(dir, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		names := func(client *http.Client, host string) bool {
			defer client.CloseIdleConnections()
			resp, err := client.Get("http://" + host + "/metrics")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = resp.Body.Close() }()
			page, err := io.ReadAll(resp.Body)
			if err != nil || resp.StatusCode != http.StatusOK {
				t.Fatalf("%s, %v", resp.Status, err)
			}
			return strings.Contains(string(page), "alice")
		}
		atAddress, atSocket := names(new(http.Client), s.Addr().String()), names(&http.Client{Transport: SocketTransport(dir)}, "localhost")
		if atAddress == protected || !atSocket {
			t.Errorf("protected %t: the address names clients: %t, the socket: %t", protected, atAddress, atSocket)
		}
	}
}
