package jwks

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/broker/security/auth"

	"github.com/go-jose/go-jose/v4"
)

// issuer serves what body says at this moment.
type issuer struct {
	*httptest.Server
	asked int
	body  func(http.ResponseWriter)
}

func newIssuer(t *testing.T) *issuer {
	i := &issuer{}
	i.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		i.asked++
		i.body(w)
	}))
	t.Cleanup(i.Close)
	return i
}

// serveKeys makes the issuer serve new keys with these ids, between things that are none.
func (i *issuer) serveKeys(t *testing.T, ids ...string) {
	t.Helper()
	keys := []any{map[string]string{"kty": "oct", "k": "c2VjcmV0", "kid": "secret"}, map[string]string{"kty": "new"}}
	for _, id := range ids {
		k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, jose.JSONWebKey{Key: k.Public(), KeyID: id})
	}
	i.body = func(w http.ResponseWriter) { _ = json.NewEncoder(w).Encode(map[string]any{"keys": keys}) }
}

// clock is a time that tests move.
type clock struct{ now time.Time }

func (c *clock) read() time.Time { return c.now }

func newSet(t *testing.T, i *issuer) (*Set, *clock) {
	t.Helper()
	c := &clock{time.Unix(1_700_000_000, 0)}
	s, err := New(Options{URL: i.URL, TLS: i.Client().Transport.(*http.Transport).TLSClientConfig, Now: c.read, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return s, c
}

func TestUnknownKeyIsAskedForOnceAMinute(t *testing.T) {
	i := newIssuer(t)
	i.serveKeys(t, "a", "b")
	s, clock := newSet(t, i)
	if keys, err := s.Keys(t.Context(), "a"); err != nil || len(keys) != 1 || keys[0].KeyID != "a" {
		t.Fatalf("%v, %v", keys, err)
	}
	if keys, err := s.Keys(t.Context(), ""); err != nil || len(keys) != 2 {
		t.Errorf("without an id: %v, %v", keys, err)
	}
	i.serveKeys(t, "c")
	var all sync.WaitGroup
	for range 10 {
		all.Go(func() {
			if _, err := s.Keys(t.Context(), "c"); err == nil {
				t.Error("a key was found within a minute")
			}
		})
	}
	all.Wait()
	if i.asked != 1 {
		t.Errorf("%d requests", i.asked)
	}
	clock.now = clock.now.Add(unknownPause)
	for range 10 {
		all.Go(func() {
			if _, err := s.Keys(t.Context(), "c"); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if _, err := s.Keys(t.Context(), "secret"); err == nil || i.asked != 2 {
		t.Errorf("%v after %d requests", err, i.asked)
	}
}

func TestBadAnswersLeaveTheKeysInForce(t *testing.T) {
	i := newIssuer(t)
	i.serveKeys(t, "a")
	s, clock := newSet(t, i)
	if _, err := s.Keys(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	for want, body := range map[string]func(http.ResponseWriter){
		"redirects are not followed": func(w http.ResponseWriter) {
			w.Header().Set("Location", i.URL+"/elsewhere")
			w.WriteHeader(http.StatusFound)
		},
		"status 500":              func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) },
		"more than 1048576 bytes": func(w http.ResponseWriter) { _, _ = w.Write([]byte(strings.Repeat(" ", maxBytes+1))) },
		"no set of keys":          func(w http.ResponseWriter) { _, _ = w.Write([]byte("<html>")) },
		"no key for signatures":   func(w http.ResponseWriter) { _, _ = w.Write([]byte(`{"keys":[]}`)) },
	} {
		clock.now = clock.now.Add(unknownPause)
		i.body = body
		if _, err := s.Keys(t.Context(), "b"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
		if _, err := s.Keys(t.Context(), "a"); err != nil {
			t.Errorf("after %s: %v", want, err)
		}
	}
}

func TestKeysThatAreLeftOutAreLoggedOnceWithTheCause(t *testing.T) {
	i := newIssuer(t)
	i.body = func(w http.ResponseWriter) {
		_, _ = w.Write([]byte(`{"keys": [{"kid": "good", "kty": "RSA", "e": "AQAB", "n": "` + strings.Repeat("_", 344) + `"},
			{"kid": "small", "kty": "RSA", "e": "AQAB", "n": "____"}, {"kid": "empty", "kty": "RSA"}, {"kid": "shared", "kty": "oct"},
			{"kid": "curve", "kty": "OKP", "crv": "Ed448"}, {"kid": "other", "kty": "RSA", "use": "enc"}]}`))
	}
	s, clock := newSet(t, i)
	var logged strings.Builder
	s.o.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	for id, want := range map[string]string{
		"small": "it has 24 bits", "empty": "its field n: it is missing", "shared": "it is a shared secret", "curve": "its curve", "other": "it is for encryption",
	} {
		clock.now = clock.now.Add(unknownPause)
		if _, err := s.Keys(t.Context(), id); err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, auth.ErrNoKeys) {
			t.Errorf("%s: %v; want %s", id, err, want)
		}
		if n := strings.Count(logged.String(), "key="+id+` reason="`+want); n != 1 {
			t.Errorf("%s is %d times in the log:\n%s", id, n, &logged)
		}
	}
}

// While the issuer is down, a token with an unknown key is neither valid nor invalid.
func TestAnOutageOfTheIssuerIsNoVerdictOnTokens(t *testing.T) {
	i := newIssuer(t)
	down := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	i.body = down
	i.URL = strings.Replace(i.URL, "://", "://me:horse@", 1) + "/keys?key=horse"
	s, clock := newSet(t, i)
	undecided := func(when, id string) {
		t.Helper()
		for range 2 { // the second time without a request
			if _, err := s.Keys(t.Context(), id); !errors.Is(err, auth.ErrNoKeys) || strings.Contains(err.Error(), "horse") {
				t.Errorf("%s: %v", when, err)
			}
		}
	}
	if s.Missing() == nil {
		t.Error("a new set has keys")
	}
	undecided("at the start", "a")
	if s.Missing() == nil {
		t.Error("a failed request gave keys")
	}
	i.serveKeys(t, "a")
	clock.now = clock.now.Add(unknownPause)
	if _, err := s.Keys(t.Context(), "b"); err == nil || errors.Is(err, auth.ErrNoKeys) {
		t.Errorf("a key that the issuer lacks: %v", err)
	}
	i.body = down
	clock.now = clock.now.Add(unknownPause)
	undecided("later", "b")
	if err := s.Missing(); err != nil {
		t.Errorf("the keys were read once: %v", err)
	}
}

func TestAddressesAreHTTPSOrAFile(t *testing.T) {
	for _, u := range []string{"", "http://issuer/keys", "file:keys", "issuer/keys", "https:///keys"} {
		if _, err := New(Options{URL: u}); err == nil {
			t.Errorf("%q was taken", u)
		}
	}
}

// Someone copies new keys to the file from time to time.
func TestKeysOfAFile(t *testing.T) {
	i := newIssuer(t)
	file := filepath.Join(t.TempDir(), "keys.json")
	copyKeys := func(id string) {
		t.Helper()
		i.serveKeys(t, id)
		answer := httptest.NewRecorder()
		i.body(answer)
		if err := os.WriteFile(file, answer.Body.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	copyKeys("a")
	clock := &clock{time.Unix(1_700_000_000, 0)}
	s, err := New(Options{URL: "file://" + file, Now: clock.read, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"a", "b"} {
		copyKeys(id)
		if keys, err := s.Keys(t.Context(), id); err != nil || len(keys) != 1 {
			t.Errorf("%s: %v, %v", id, keys, err)
		}
		clock.now = clock.now.Add(unknownPause)
	}
}
