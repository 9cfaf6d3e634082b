package jwks

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestAConnectionThatWasSilentIsNotUsedAgain(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	clients := make(chan string, 2)
	i := &issuer{}
	i.serveKeys(t, "a")
	i.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if clients <- r.RemoteAddr; ctx.Err() == nil {
			giveUp()
			<-r.Context().Done()
			return
		}
		i.body(w)
	}))
	i.EnableHTTP2, i.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	i.StartTLS()
	defer i.Close()
	s, _ := newSet(t, i)
	if err := s.refresh(ctx, 0); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	silent := <-clients
	if err := s.refresh(t.Context(), 0); err != nil || <-clients == silent {
		t.Errorf("the second request has failed or used the same connection: %v", err)
	}
}

func TestAFileThatCannotBeReadInTimeDoesNotHoldALogin(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	s, err := New(Options{URL: "file://" + path, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	if err = errors.Join(err, syscall.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.fetch(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := s.refresh(t.Context(), 0); err == nil {
		t.Error("a second read has started")
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil { // ends the first
		t.Error(err)
	}
}
