package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker/tier/store"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestAddresses sends nothing: its transport cannot dial, and ends each request when it asks for the proxy.
func TestAddresses(t *testing.T) {
	const profile = "[default]\nendpoint_url = http://all\nservices = own\n[services own]\ns3 =\n  endpoint_url = http://own\n"
	for _, c := range []struct{ url, variable, profile, want string }{
		{"s3://bucket?region=eu-west-1", "", "", "https://bucket.s3.eu-west-1.amazonaws.com"},
		{"s3://my.bucket?region=cn-north-1", "", "", "https://s3.cn-north-1.amazonaws.com.cn/my.bucket"},
		{"s3://Old_Bucket", "", "", "https://s3.us-east-1.amazonaws.com/Old_Bucket"},
		{"s3://bucket?region=eusc-de-east-1", "", "", "https://bucket.s3.eusc-de-east-1.amazonaws.eu"},
		{"s3://bucket", "AWS_USE_FIPS_ENDPOINT=true", "[default]\nuse_dualstack_endpoint = true\n", "https://bucket.s3-fips.dualstack.us-east-1.amazonaws.com"},
		{"s3://bucket", "AWS_USE_FIPS_ENDPOINT=false", "[default]\nuse_fips_endpoint = true\n", "https://bucket.s3.us-east-1.amazonaws.com"},
		{"s3://bucket?endpoint=http://host:9000/base/", "", profile, "http://host:9000/base/bucket"},
		{"s3://bucket?endpoint=https://host&path-style=false", "", "", "https://bucket.host"},
		{"s3://bucket?endpoint=http://my_host:9000", "AWS_USE_FIPS_ENDPOINT=true", "[default]\nuse_dualstack_endpoint = true\n", "http://my_host:9000/bucket"},
		{"s3://bucket?endpoint=http://[::1]:9000", "", "", "http://[::1]:9000/bucket"},
		{"s3://my.bucket?endpoint=https://host&path-style=false", "", "", "https://host/my.bucket"},
		{"s3://bucket?path-style=true", "", "", "https://s3.us-east-1.amazonaws.com/bucket"},
		{"s3://bucket", "", profile, "http://own/bucket"},
		{"s3://bucket", "AWS_ENDPOINT_URL=http://variable", profile, "http://variable/bucket"},
		{"s3://bucket", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", profile, "https://bucket.s3.us-east-1.amazonaws.com"},
	} {
		setAWS(t)
		file := filepath.Join(t.TempDir(), "config")
		writeFile(t, file, c.profile)
		t.Setenv("AWS_CONFIG_FILE", file)
		if name, value, ok := strings.Cut(c.variable, "="); ok {
			t.Setenv(name, value)
		}
		u, _ := url.Parse(c.url)
		b := openURL(t, u).(*bucket)
		s, err := b.currentSession(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got string
		notSent := errors.New("not sent")
		s.transport = &http.Transport{
			Proxy: func(r *http.Request) (*url.URL, error) {
				got = r.URL.String()
				return nil, notSent
			},
			DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported },
		}
		if err := b.Delete(t.Context(), "a b+/c"); !errors.Is(err, notSent) || got != c.want+"/a%20b%2B/c" {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestAMalformedEndpointOfTheConfigurationIsNotRepeated(t *testing.T) {
	setAWS(t)
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1?token=hunter2")
	err := openURL(t, &url.URL{Scheme: "s3", Host: "bucket"}).Delete(t.Context(), "k")
	if text := fmt.Sprint(err); !strings.Contains(text, "malformed") || strings.Contains(text, "hunter2") {
		t.Error(err)
	}
}

func TestExpiredCredentialsAreReadAgain(t *testing.T) {
	var valid atomic.Value
	var requests atomic.Int64
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1); r.Header.Get("X-Amz-Security-Token") != valid.Load() {
			refuse(w, http.StatusBadRequest, "ExpiredToken")
		}
	}))
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	for _, token := range []string{"first", "second"} {
		valid.Store(token)
		writeFile(t, file, fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\naws_session_token = %s\n", testKey, testSecret, token))
		if err := s.Put(t.Context(), "k", store.Bytes([]byte{1})); err != nil {
			t.Fatalf("the %s token: %v", token, err)
		}
	}
	valid.Store("third")
	requests.Store(0)
	if err := s.Delete(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), "renew") || requests.Load() != 1 {
		t.Errorf("a token that nobody renews: %v after %d requests", err, requests.Load())
	}
}

func TestRequestsAreSignedWithTheServersClock(t *testing.T) {
	var refused atomic.Int64
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		now := time.Now().Add(3 * time.Hour)
		w.Header().Set("Date", now.UTC().Format(http.TimeFormat))
		if signed, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date")); now.Sub(signed).Abs() > 15*time.Minute {
			refused.Add(1)
			refuse(w, http.StatusForbidden, "RequestTimeTooSkewed")
		}
	}))
	if err := errors.Join(s.Put(t.Context(), "k", store.Bytes([]byte{1})), s.Delete(t.Context(), "k")); err != nil || refused.Load() != 1 {
		t.Errorf("%v after %d refusals", err, refused.Load())
	}
}

func TestARedirectToAnotherHostOrPathIsNotFollowed(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s was requested", r.URL) }))
	defer target.Close()
	for _, to := range []string{strings.Replace(target.URL, "127.0.0.1", "localhost", 1), target.URL + "/other"} {
		s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", to+r.URL.RequestURI())
			refuse(w, http.StatusTemporaryRedirect, "TemporaryRedirect")
		}))
		if err := s.Put(t.Context(), "k", store.Bytes([]byte("text"))); err == nil || !strings.Contains(err.Error(), "does not follow") {
			t.Errorf("%s: %v", to, err)
		}
	}
}

func TestTemporaryRedirectIsSignedAnewAndNotRemembered(t *testing.T) {
	signatures := make(chan string, 16)
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPut && string(body) != "text" || r.URL.Path != "/bucket/a prefix+/x/k" {
			refuse(w, http.StatusBadRequest, "IncompleteBody")
		}
		signatures <- r.Header.Get("Authorization")
	}))
	defer target.Close()
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signatures <- r.Header.Get("Authorization")
		w.Header().Set("Location", target.URL+r.URL.RequestURI())
		refuse(w, http.StatusTemporaryRedirect, "TemporaryRedirect")
	}))
	if err := errors.Join(s.Put(t.Context(), "k", store.Bytes([]byte("text"))), s.Delete(t.Context(), "k")); err != nil || len(signatures) != 4 {
		t.Fatalf("%v after %d requests", err, len(signatures))
	}
	for range 2 {
		if first, second := <-signatures, <-signatures; second == "" || second == first {
			t.Errorf("the signature %q follows %q", second, first)
		}
	}
}

func TestEndlessRedirectsEnd(t *testing.T) {
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", r.URL.RequestURI())
		refuse(w, http.StatusTemporaryRedirect, "TemporaryRedirect")
	}))
	if err := s.Delete(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), "TemporaryRedirect") {
		t.Error(err)
	}
}

func TestListedKeysAreDecoded(t *testing.T) {
	for listed, want := range map[string]string{
		"a+prefix%2B/x/odd%01+key": "odd\x01 key", // Amazon
		"a%20prefix+/x/k":          "k",
		"a prefix+/x/100%":         "100%",
		"elsewhere/k":              "",
	} {
		s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, "<ListBucketResult><EncodingType>%s</EncodingType><Contents><Key>%s</Key></Contents></ListBucketResult>", r.URL.Query().Get("encoding-type"), listed)
		}))
		if page, err := s.List(t.Context(), "", ""); (err != nil) != (want == "") || err == nil && !slices.Equal(page.Objects, []store.Info{{Key: want}}) {
			t.Errorf("%s: %+v, %v", listed, page, err)
		}
	}
}

func TestCommandsOutlastSingleFailures(t *testing.T) {
	var requests atomic.Int64
	s := store.Retrying(serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch requests.Add(1) {
		case 1:
			refuse(w, http.StatusServiceUnavailable, "SlowDown")
		case 2:
			fmt.Fprint(w, "<ListBucketResult><Conte") // S3 may break off after the status 200
		case 3:
			fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
		default:
			refuse(w, http.StatusNotFound, "NoSuchKey")
		}
	})))
	if _, err := s.List(t.Context(), "", ""); err != nil {
		t.Error(err)
	}
	if _, _, err := s.Tail(t.Context(), "k", 1); !errors.Is(err, store.ErrNotFound) || requests.Load() != 4 {
		t.Errorf("%v after %d requests", err, requests.Load())
	}
}

func TestAWrongDateHeaderStopsNoRequest(t *testing.T) {
	var refusals, refuseNext atomic.Int64
	var ahead atomic.Int64 // of the store's clock, which it names if it differs from this machine's
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", time.Now().Add(20*time.Minute).UTC().Format(http.TimeFormat))
		now := time.Now().Add(time.Duration(ahead.Load()))
		signed, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
		switch skewed := now.Sub(signed).Abs() > 15*time.Minute || refuseNext.Swap(0) == 1; {
		case skewed && ahead.Load() != 0:
			refusals.Add(1)
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<Error><Code>RequestTimeTooSkewed</Code><ServerTime>%s</ServerTime></Error>", now.UTC().Format(time.RFC3339))
		case skewed:
			refusals.Add(1)
			refuse(w, http.StatusForbidden, "RequestTimeTooSkewed")
		case r.Method == http.MethodGet:
			refuse(w, http.StatusNotFound, "NoSuchKey")
		}
	}))
	use := func(when string, want int64) {
		t.Helper()
		for range 2 {
			if err := errors.Join(s.Delete(t.Context(), "k"), s.Get(t.Context(), "k", 0, make([]byte, 1))); !errors.Is(err, store.ErrNotFound) || strings.Contains(err.Error(), "Skewed") {
				t.Errorf("%s: %v", when, err)
			}
		}
		if got := refusals.Swap(0); got != want {
			t.Errorf("%s: %d refusals, want %d", when, got, want)
		}
	}
	use("with right clocks", 0)
	refuseNext.Store(1)
	use("after a request that was too long on its way", 2)
	ahead.Store(int64(3 * time.Hour))
	use("with three different clocks", 1)
}

func TestTokensForCredentialsFollowNoRedirectToAnotherServer(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s got the token", r.URL) }))
	defer target.Close()
	var asked atomic.Bool
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(true)
		http.Redirect(w, r, target.URL, http.StatusTemporaryRedirect)
	}))
	defer agent.Close()
	s := serve(t, accepting)
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_CONTAINER_CREDENTIALS_FULL_URI": agent.URL, "AWS_CONTAINER_AUTHORIZATION_TOKEN": "horse",
	} {
		t.Setenv(name, value)
	}
	if err := s.Delete(t.Context(), "k"); err == nil || !asked.Load() || !strings.Contains(err.Error(), "after a redirect") {
		t.Errorf("the agent was asked: %v; %v", asked.Load(), err)
	}
}
