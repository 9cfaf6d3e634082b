package s3

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"millrace/broker/tier/store"
)

func TestADeadConnectionIsNotUsedAgain(t *testing.T) {
	var dead atomic.Value // the client's address
	ctx, giveUp := context.WithCancel(t.Context())
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if dead.CompareAndSwap(nil, r.RemoteAddr) {
			giveUp()
			<-r.Context().Done()
		} else if dead.Load() == r.RemoteAddr {
			refuse(w, http.StatusGatewayTimeout, "DeadConnection")
		}
	}))
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	s := open(t, server.URL)
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	if err := s.Delete(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), "AWS_CA_BUNDLE") {
		t.Errorf("an unknown certificate: %v", err)
	}
	writeFile(t, bundle, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	t.Setenv("AWS_CA_BUNDLE", bundle)
	if err := s.Delete(ctx, "k"); !errors.Is(err, context.Canceled) {
		t.Fatalf("the request that gets no answer: %v", err)
	}
	if err := s.Delete(t.Context(), "k"); err != nil {
		t.Error(err)
	}
}

func TestBodiesWaitForTheServerUntilItHasAcceptedARequest(t *testing.T) {
	asked := make(chan bool, 8)
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Header.Get("Expect") != ""
		if !strings.Contains(r.Header.Get("Authorization"), "/garage/s3/") {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>")
		}
	}))
	if err := errors.Join(s.Put(t.Context(), "k", store.Bytes([]byte{1})), s.Put(t.Context(), "k", store.Bytes([]byte{1}))); err != nil {
		t.Fatal(err)
	}
	if got := []bool{<-asked, <-asked, <-asked}; !slices.Equal(got, []bool{true, true, false}) {
		t.Errorf("the requests have asked first: %v", got)
	}
}

func TestOptionsBecomeSignedHeadersOfTheRightRequests(t *testing.T) {
	const key = "arn:aws:kms:eu-west-1:111122223333:key/1234abcd"
	for options, want := range map[string]string{
		"":                                       "",
		"sse=aes256":                             "x-amz-server-side-encryption=AES256",
		"sse-kms-key-id=" + key:                  "x-amz-server-side-encryption-aws-kms-key-id=" + key + " x-amz-server-side-encryption=aws:kms",
		"sse=aws:kms:dsse&requester-pays=false":  "x-amz-server-side-encryption=aws:kms:dsse",
		"storage-class=standard_ia&acl=private":  "x-amz-acl=private x-amz-storage-class=STANDARD_IA",
		"requester-pays=true&storage-class=COLD": "x-amz-request-payer=requester x-amz-storage-class=COLD",
	} {
		sent := make(chan string, 8)
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			var headers []string
			for name := range r.Header {
				if name = strings.ToLower(name); strings.HasPrefix(name, "x-amz-") && name != "x-amz-date" && name != "x-amz-content-sha256" {
					headers = append(headers, name+"="+r.Header.Get(name))
					if !strings.Contains(r.Header.Get("Authorization"), name) {
						t.Errorf("%s is not signed", name)
					}
				}
			}
			slices.Sort(headers)
			sent <- strings.Join(headers, " ")
		}))
		defer server.Close()
		s, ctx, others := open(t, server.URL+"&"+options), t.Context(), ""
		if strings.Contains(options, "requester-pays=true") {
			others = "x-amz-request-payer=requester"
		}
		_, _, _, _ = s.Put(ctx, "k", store.Bytes([]byte{1})), s.Put(ctx, "k", store.Bytes(nil)), s.Get(ctx, "k", 0, make([]byte, 1)), s.Delete(ctx, "k")
		_, _ = s.List(ctx, "", "")
		if got := []string{<-sent, <-sent, <-sent, <-sent, <-sent}; !slices.Equal(got, []string{want, want, others, others, others}) {
			t.Errorf("%s: %q", options, got)
		}
	}
}

func TestTheAWSConfigurationAddsNeitherChecksumsNorAttempts(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		body, _ := io.ReadAll(r.Body)
		if r.Method == http.MethodPut && (string(body) != "text" || r.ContentLength != 4 || r.Header.Get("Content-Md5") == "") || r.URL.RawQuery != "" {
			t.Errorf("%s %s has the body %q and the headers %v", r.Method, r.URL, body, r.Header)
		}
		for name := range r.Header {
			if strings.Contains(name, "Checksum") || strings.Contains(name, "Trailer") || strings.HasSuffix(name, "-Encoding") || strings.HasPrefix(name, "Amz-Sdk-") {
				t.Errorf("%s has the header %s", r.Method, name)
			}
		}
		refuse(w, http.StatusServiceUnavailable, "SlowDown")
	}))
	defer server.Close()
	s := open(t, server.URL)
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	writeFile(t, bundle, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	t.Setenv("AWS_CA_BUNDLE", bundle)
	t.Setenv("AWS_MAX_ATTEMPTS", "5")
	t.Setenv("AWS_REQUEST_CHECKSUM_CALCULATION", "when_supported")
	t.Setenv("AWS_RESPONSE_CHECKSUM_VALIDATION", "when_supported")
	put, get := s.Put(t.Context(), "k", store.Bytes([]byte("text"))), s.Get(t.Context(), "k", 0, make([]byte, 1))
	if put == nil || get == nil || requests.Load() != 2 {
		t.Errorf("%v and %v after %d requests", put, get, requests.Load())
	}
}

func TestOtherDocumentsAreNoEmptyListing(t *testing.T) {
	for _, body := range []string{
		"", "OK", "<html><body>Sign in</body></html>", "<ListAllMyBucketsResult></ListAllMyBucketsResult>", "<Error><Code>InternalError</Code></Error>",
		"<ListBucketResult>", "<ListBucketResult>" + strings.Repeat(" ", responseMax) + "</ListBucketResult>",
	} {
		s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		if _, err := s.List(t.Context(), "", ""); err == nil || errors.Is(err, store.ErrRefused) {
			t.Errorf("%.60q: %v", body, err)
		}
	}
}

func TestAnErrorWithTheStatus200IsNoUpload(t *testing.T) {
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusOK, "InternalError") }))
	if err := s.Put(t.Context(), "k", store.Bytes([]byte{1})); !strings.Contains(fmt.Sprint(err), "InternalError") || errors.Is(err, store.ErrRefused) {
		t.Error(err)
	}
}

func TestAProxysPageIsReportedByItsStatus(t *testing.T) {
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<html><body><hr></body></html>")
	}))
	const want = "s3://bucket/a prefix+/x/k: 404 Not Found: the server refused the request"
	if err := s.Delete(t.Context(), "k"); fmt.Sprint(err) != want {
		t.Error(err)
	}
}

func TestACallThatRunsOutOfTimeSaysSo(t *testing.T) {
	ctx, giveUp := context.WithCancelCause(t.Context())
	s := serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		giveUp(context.DeadlineExceeded) // as the store's time limit does
		<-r.Context().Done()
	}))
	if err := s.Delete(ctx, "k"); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestOptionsThatCannotWorkAreRefused(t *testing.T) {
	for _, options := range []string{
		"sse=true", "sse=", "sse=AES256&sse-kms-key-id=k", "sse-kms-key-id=", "sse-kms-key-id=a%0Ab", "storage-class=glacier", "storage-class=DEEP_ARCHIVE",
		"storage-class=a+b", "acl=public-read", "requester-pays=1",
	} {
		if _, err := Open(&url.URL{Scheme: "s3", Host: "bucket", RawQuery: options}); err == nil {
			t.Errorf("%s is accepted", options)
		}
	}
}

func TestRefusalsSayWhatToDo(t *testing.T) {
	long := strings.Repeat("arn:aws ", 60) + "with an explicit deny"
	for _, c := range []struct {
		method              string
		status              int
		code, message, want string
		final               bool
	}{
		{"PUT", 403, "AccessDenied", "", "sse=AES256", true},
		{"PUT", 403, "AccessDenied", long, "with an explicit deny", true},
		{"PUT", 403, "AccessDenied", "Forbidden: Invalid signature", "check AWS_SECRET_ACCESS_KEY", true},
		{"PUT", 403, "AccessDenied", "Forbidden: No such key: GK1", "check AWS_ACCESS_KEY_ID", true},
		{"PUT", 413, "", "", "128 MiB", true},
		{"GET", 403, "AccessDenied", "", "kms:Decrypt", true},
		{"GET", 400, "KMS.DisabledException", "", "be enabled", true},
		{"LIST", 404, "NoSuchKey", "", "remove the bucket's name", true},
		{"LIST", 403, "AccessDenied", "", "requester-pays", true},
		{"GET", 400, "RequestTimeout", "", "request id R1", false},
		{"GET", 429, "", "", "429", false},
		{"GET", 503, "SlowDown", "", "SlowDown", false},
	} {
		s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amz-Request-Id", "R1")
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.message)
		}))
		var err error
		switch c.method {
		case "PUT":
			err = s.Put(t.Context(), "k", store.Bytes([]byte{1}))
		case "GET":
			err = s.Get(t.Context(), "k", 0, make([]byte, 1))
		default:
			_, err = s.List(t.Context(), "", "")
		}
		if !strings.Contains(fmt.Sprint(err), c.want) || errors.Is(err, store.ErrRefused) != c.final || errors.Is(err, store.ErrNotFound) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
