package schemas

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/broker/config"
	"millrace/internal/testkit/must"
)

// stopClock makes the time of a registry stand still, and returns a function that lets it pass.
func stopClock(r *Registry) (pass func(time.Duration)) {
	now := time.Unix(0, 0)
	r.now = func() time.Time { return now }
	return func(d time.Duration) {
		r.mu.Lock()
		defer r.mu.Unlock()
		now = now.Add(d)
	}
}

func TestOnlyTheFirstRecordWaitsForAFailingRegistry(t *testing.T) {
	m := &mock{paths: map[string]source{"/schemas/ids/1": {Schema: `"int"`}, "/schemas/ids/2": {Schema: `"int"`}}}
	r := serve(t, m)
	pass := stopClock(r)
	wantValue(t, r, framed(1, "\x02"), "1")
	m.status.Store(http.StatusServiceUnavailable)
	for id := range uint32(50) {
		wantValue(t, r, framed(id+2, "\x02"), "!503 Service Unavailable")
	}
	if wantValue(t, r, framed(1, "\x02"), "1"); m.requests.Load() != 2 {
		t.Errorf("%d requests", m.requests.Load())
	}
	m.status.Store(0)
	pass(retryTime)
	wantValue(t, r, framed(2, "\x02"), "!503") // it starts a request, and does not wait
	r.mu.Lock()
	retry := r.cache[lookup{schemaID: schemaID{number: 2}, part: Value}]
	r.mu.Unlock()
	<-retry.done
	wantValue(t, r, framed(2, "\x02"), "1")
}

func TestACallerLeavesAHangingRegistry(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	r := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		cancel()
		<-t.Context().Done()
	}))
	if got := r.Decode(ctx, Value, Record{Value: framed(1, "")}); !strings.Contains(got.Reason, "not responded") {
		t.Errorf("%+v", got)
	}
}

func TestUnknownIdsCostFewRequests(t *testing.T) {
	m := &mock{paths: map[string]source{"/schemas/ids/1": {Schema: `"int"`}}}
	r := serve(t, m)
	pass := stopClock(r)
	for i := range uint32(1000) {
		r.Decode(t.Context(), Key, Record{Key: framed(2+i/2, "")})
	}
	if m.requests.Load() != 2*missesMax { // with the subject, and without
		t.Errorf("%d requests", m.requests.Load())
	}
	wantValue(t, r, framed(1, "\x02"), "1") // binary keys do not keep values from their schemas
	wantValue(t, r, framed(2, ""), "!has no schema with this id")
	pass(retryTime)
	if r.Decode(t.Context(), Key, Record{Key: framed(2, "")}); m.requests.Load() != 2*missesMax+5 {
		t.Errorf("%d requests after the failure has expired", m.requests.Load())
	}
}

func TestAWrongPathIsToldFromAnUnknownId(t *testing.T) {
	for body, wrongPath := range map[string]bool{
		`{"error_code":40403,"message":"Schema not found"}`: false,
		`{"error_code":404,"message":"HTTP 404 Not Found"}`: true,
		`"Not Found"`: true,
		"<html>":      true,
	} {
		r := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusNotFound) }))
		if got := wantValue(t, r, framed(1, ""), "!has no schema with this id"); strings.Contains(got.Reason, "address") != wrongPath {
			t.Errorf("%s: %s", body, got.Reason)
		}
	}
}

func TestTheCacheIsBounded(t *testing.T) {
	padding := ""
	r := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"schema": "true", "schemaType": "JSON"}`, padding)
	}))
	for id := range uint32(cachedMax + 20) {
		if id == cachedMax+10 {
			padding = strings.Repeat(" ", sourceMax/2)
		}
		if wantValue(t, r, framed(id+1, "1"), "1"); len(r.cache) > cachedMax || r.bytes > cachedBytesMax {
			t.Fatalf("%d schemas with %d bytes", len(r.cache), r.bytes)
		}
	}
	padding = strings.Repeat(" ", sourceMax)
	wantValue(t, r, framed(1<<20, "1"), "!more than 4 MiB")
}

func TestReferencesAndRedirectsStayAtTheAddress(t *testing.T) {
	other := &mock{}
	elsewhere := serve(t, other).api.servers[0].base
	refer := func(subject string) source {
		return source{Schema: fmt.Sprintf("%q", subject), References: []reference{{Name: subject, Subject: subject, Version: 1}}}
	}
	m := &mock{paths: map[string]source{
		"/schemas/ids/1": refer(elsewhere + "/?"), "/schemas/ids/2": refer(".."), "/schemas/ids/3": refer("0"),
		"/schemas/ids/4": refer("a/b"), "/subjects/a%2Fb/versions/1": {Schema: `{"type":"enum","name":"a/b","symbols":["A","B"]}`, References: refer("a/b").References},
		"/schemas/ids/5": {Schema: fmt.Sprintf(`{"$ref": %q}`, elsewhere), SchemaType: "JSON"},
		"/schemas/ids/6": {Schema: fmt.Sprintf(`import %q; message A { B b = 1; }`, elsewhere), SchemaType: "PROTOBUF"},
	}}
	for i := range 2 * referencesMax {
		m.paths[fmt.Sprintf("/subjects/%d/versions/1", i)] = refer(fmt.Sprint(i + 1))
	}
	r := serve(t, m)
	for i, want := range []string{"!has no version 1 of the subject", "!invalid subject", "!more than 100 references", `"B"`, "2", "!not among the schema's references"} {
		wantValue(t, r, framed(uint32(i+1), []string{"", "", "", "\x02", "2", "\x00\x08\x01"}[i]), want)
	}
	wantValue(t, serve(t, http.RedirectHandler(elsewhere, http.StatusFound)), framed(1, ""), "!redirects are not followed")
	if other.requests.Load() != 0 {
		t.Error("another server has got a request")
	}
}

func TestCredentialsAndCA(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); (user != "alice" || password != "secret") && r.Header.Get("Authorization") != "Bearer secret" {
			http.Error(w, password, http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"schema": "\"int\""}`)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		must.OK(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	ca := file(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	address, trust := "schema.registry.url="+server.URL+"/\n", "schema.registry.ssl.truststore.location="+ca+"\n"
	for settings, want := range map[string]string{
		trust + "basic.auth.user.info=alice:secret":                 "1",
		trust + "schema.registry.basic.auth.user.info=alice:secret": "1",
		trust + "bearer.auth.token=secret":                          "1",
		trust + "basic.auth.user.info=alice:secret2":                "!401 Unauthorized",
		"basic.auth.user.info=alice:secret":                         "!unknown authority",
		"ssl.ca.location=" + ca:                                     "!check schema.registry.ssl.truststore.location",
	} {
		r := must.Get((&Options{configFile: file(address + settings)}).Open(config.Sources{}))
		if got := wantValue(t, r, framed(1, "\x02"), want); strings.Contains(got.Reason, "secret") {
			t.Error(got.Reason)
		}
	}
	for _, o := range []Options{
		{address: "https://alice:secret@localhost"},
		{address: "localhost:8081"},
		{address: "file:///secret"},
		{address: "http://localhost?secret"},
		{configFile: file("")},
		{configFile: ca + ".missing"},
		{configFile: file(address + "basic.auth.user.info=secret")},
	} {
		if _, err := o.Open(config.Sources{}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: %v", o, err)
		}
	}
}
