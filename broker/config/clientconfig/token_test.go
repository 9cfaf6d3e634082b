package clientconfig

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRefusalsOfAnIssuerShowNoSecret(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, secret, _ := r.BasicAuth()
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, `{"request": %q, "error": "invalid_client", "error_description": "%s is wrong"}`, r.URL, secret)
	}))
	defer issuer.Close()
	for endpoint, want := range map[string]string{issuer.URL: "401 Unauthorized: invalid_client [hidden] is wrong", "http://" + closing(t): "token: 127.0.0.1:"} {
		s, err := newTokenSource(map[string]string{tokenEndpoint: endpoint + "/?key=horse", clientIDSetting: "me", clientSecretSetting: "horse"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.token(t.Context()); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%v; want %s", err, want)
		}
	}
}

func TestTokensComeFromAFileOrAnIssuer(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\ufefffrom-a-file\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if id != "me" || secret != "s3+cr/et=" || r.FormValue("grant_type") != "client_credentials" || r.FormValue("scope") != "kafka" {
			http.Error(w, "no", http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"access_token": "from-the-issuer", "expires_in": 60}`)
	}))
	defer issuer.Close()
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))
	for _, c := range []struct {
		endpoint, secret, want string
	}{
		{"file://" + file, "", "from-a-file"},
		{issuer.URL, "s3+cr/et=", "from-the-issuer"},
		{issuer.URL, "wrong", ""},
	} {
		s, err := newTokenSource(map[string]string{tokenEndpoint: c.endpoint, scopeSetting: "kafka"}, map[string]string{"clientId": "me", "clientSecret": c.secret, "ssl.truststore.certificates": authority})
		if err != nil {
			t.Error(err)
			continue
		}
		got, err := s.token(t.Context())
		if got.Token != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: %q, %v", c.endpoint, got.Token, err)
		}
	}
}

func TestOnlyTLSIsTakenForTLS(t *testing.T) {
	if speaksTLS(t.Context(), []string{closing(t)}) {
		t.Error("a closed connection was taken for TLS")
	}
}

// closing is an address that closes each connection, as a broker does with what is no request.
func closing(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Read(make([]byte, 1))
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}
