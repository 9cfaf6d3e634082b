package e2e

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/testcluster"
)

// TestRefusedClientsAreTold: they see a closed connection and try again for ever, so the log says why, and not each time.
func TestRefusedClientsAreTold(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sent []byte
		want string
	}{
		"old version": {testcluster.RawRequest(1, 3), "api=Fetch version=3 supported=4-18"},
		"unknown API": {testcluster.RawRequest(83, 0), "api=InitializeShareGroupState version=0 supported=none"},
		"HTTP":        {[]byte("GET / HTTP/1.1\r\n\r\n"), "not a Kafka request"},
		"half a body": {testcluster.RawRequest(3, 1, 0, 0), "not a Kafka request"},
	} {
		t.Run(name, func(t *testing.T) {
			var said bytes.Buffer
			b, stop := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) {
				o.Logger = slog.New(slog.NewTextHandler(&said, &slog.HandlerOptions{Level: slog.LevelWarn}))
			})
			for range 3 {
				conn := testcluster.Dial(t, b)
				_, _ = conn.Write(c.sent)
				if _, _, err := conn.Receive(testcluster.ClientPatience); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("the connection is not closed: %v", err)
				}
			}
			stop()
			if n := bytes.Count(said.Bytes(), []byte(c.want)); n != 1 {
				t.Errorf("said %d times: %s", n, said.Bytes())
			}
		})
	}
}
