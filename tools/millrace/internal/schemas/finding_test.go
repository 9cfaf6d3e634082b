package schemas

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker/config"
	"millrace/internal/testkit/must"
)

func withHeaders(r Record, pairs ...string) Record {
	r.Header = func(name string) []byte {
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i] == name {
				return []byte(pairs[i+1])
			}
		}
		return nil
	}
	return r
}

func wantJSON(t *testing.T, r *Registry, part Part, record Record, want string) *Result {
	t.Helper()
	got := r.Decode(t.Context(), part, record)
	if got == nil && want != "" || got != nil && string(got.JSON) != want {
		t.Errorf("%q: got %+v, want %s", record.Bytes(part), got, want)
	}
	return got
}

func TestIdsInHeaders(t *testing.T) {
	const guid, one, two = "30313233-3435-3637-3839-616263646566", "\x00\x00\x00\x00\x00\x00\x00\x01", "\x00\x00\x00\x00\x00\x00\x00\x02"
	messages := source{SchemaType: "PROTOBUF", Schema: `syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }`}
	r := serve(t, &mock{paths: map[string]source{"/schemas/guids/" + guid: messages, "/schemas/ids/1": {Schema: avroRecord("R", `"int"`)}, "/schemas/ids/2": messages}})
	value := func(s string, headers ...string) Record { return withHeaders(Record{Value: []byte(s)}, headers...) }
	if got := wantJSON(t, r, Value, value("\x08\x07", "__value_schema_id", "\x010123456789abcdef\x02\x02"), `{"b":7}`); got.Schema() != "Protobuf B, schema "+guid {
		t.Error(got.Schema())
	}
	wantJSON(t, r, Value, value("", "__value_schema_id", "\x00\x00\x00\x00\x02\x00"), `{"a":0}`)
	wantJSON(t, r, Key, withHeaders(Record{Key: []byte("\x0e")}, "__key_schema_id", "\x00\x00\x00\x00\x01"), `{"a":7}`)
	wantJSON(t, r, Value, value("\x0e", "apicurio.value.contentId", one), `{"a":7}`)
	wantJSON(t, r, Value, value(`{"a": 7}`, "apicurio.value.contentId", one, "apicurio.value.encoding", "JSON"), `{"a":7}`)
	wantJSON(t, r, Value, value("\x08\x07", "apicurio.value.contentId", two, "apicurio.protobuf.type", "B"), `{"b":7}`)
	wantJSON(t, r, Value, value(string(framed(1, "\x0e")), "__value_schema_id", "\x00\x00\x00\x00\x02\x00"), `{"a":7}`) // the header is outdated
	wantJSON(t, r, Value, value("\x0e", "__key_schema_id", "\x00\x00\x00\x00\x01", "__value_schema_id", "\x01short"), "")
	if got := r.Decode(t.Context(), Value, withHeaders(Record{}, "apicurio.value.contentId", one)); got != nil {
		t.Errorf("a tombstone is %+v", got)
	}
}

func TestGlobalIdsOfApicurio(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, found := map[string]string{
			"/apis/ccompat/v7/schemas/ids/1":                          `{"schema": "\"int\""}`,
			"/apis/registry/v2/ids/globalIds/1":                       avroRecord("R", `"S"`),
			"/apis/registry/v2/ids/globalIds/1/references":            `[{"groupId":null,"artifactId":"s","version":"1","name":"S"}]`,
			"/apis/registry/v2/groups/default/artifacts/s/versions/1": avroRecord("S", `"int"`),
			"/apis/registry/v2/ids/globalIds/2":                       `syntax = "proto3"; message A { int32 a = 1; }`,
			"/apis/registry/v2/ids/globalIds/3":                       `{"type": "object"}`,
		}[r.URL.Path]
		if !found {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, text)
	}))
	defer server.Close()
	r := must.Get((&Options{address: server.URL + "/apis/ccompat/v7/"}).Open(config.Sources{}))
	const zeros = "\x00\x00\x00\x00\x00\x00\x00"
	wantValue(t, r, framed(1, "\x0e"), "7")
	wantJSON(t, r, Value, withHeaders(Record{Value: []byte("\x0e")}, "apicurio.value.globalId", zeros+"\x01"), `{"a":{"a":7}}`)
	wantValue(t, r, []byte(zeros+"\x00\x02\x08\x07"), `{"a":7}`)
	wantValue(t, r, []byte(zeros+"\x00\x03[7]"), `[7]`)
}

func TestTheSubjectSelectsTheContext(t *testing.T) {
	r := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, found := map[string]source{
			"/schemas/ids/1 ":             {Schema: avroRecord("Default", `"int"`)},
			"/schemas/ids/1 orders-value": {Schema: `"Linked"`, Subject: ":.x:orders-value", References: []reference{{Name: "Linked", Subject: "l", Version: 1}}},
			"/subjects/:.x:l/versions/1 ": {Schema: avroRecord("Linked", `"string"`)},
		}[r.URL.Path+" "+r.FormValue("subject")]
		if r.FormValue("subject") == "secret-value" {
			w.WriteHeader(http.StatusForbidden)
		} else if !found {
			w.WriteHeader(http.StatusNotFound)
		}
		_ = json.NewEncoder(w).Encode(s)
	}))
	for topic, want := range map[string]string{"payments": `{"a":0}`, "orders": `{"a":""}`, "secret": `{"a":0}`} {
		wantJSON(t, r, Value, Record{Topic: topic, Value: framed(1, "\x00")}, want)
	}
	if got := wantJSON(t, r, Value, Record{Topic: "secret", Value: framed(2, "\x00")}, ""); !got.Refused {
		t.Errorf("%+v", got)
	}
}

func TestTopicsShareASchema(t *testing.T) {
	m := &mock{paths: map[string]source{"/schemas/ids/1": {Schema: `"int"` + strings.Repeat(" ", sourceMax/2)}}}
	r := serve(t, m)
	const topics = 2*cachedBytesMax/sourceMax + 1
	for i := range 2 * topics {
		wantJSON(t, r, Value, Record{Topic: fmt.Sprint(i % topics), Value: framed(1, "\x02")}, "1")
	}
	if m.requests.Load() != topics || len(r.shared) != 1 {
		t.Errorf("%d requests, %d schemas", m.requests.Load(), len(r.shared))
	}
}

func TestKeysThatOnlyLookLikeAnId(t *testing.T) {
	r := withSchema(t, "", avroRecord("R", `"int"`))
	wantJSON(t, r, Key, Record{Key: framed(1, "\x02\x00\x00")}, "")
	for id := range uint32(2 * missesMax) {
		r.Decode(t.Context(), Key, Record{Topic: "numbers", Key: framed(id+2, "abc")})
	}
	wantJSON(t, r, Key, Record{Topic: "orders", Key: framed(1, "\x02")}, `{"a":1}`)
	r.valuesOnly = true
	wantJSON(t, r, Key, Record{Topic: "orders", Key: framed(1, "\x02")}, "")
}

// withReferences returns a registry whose schemas 1 and 2 both have n references.
func withReferences(n int) *mock {
	m, root := &mock{paths: map[string]source{}}, source{Schema: `"R0"`}
	for i := range n {
		name := fmt.Sprint("R", i)
		root.References = append(root.References, reference{Name: name, Subject: name, Version: 1})
		m.paths["/subjects/"+name+"/versions/1"] = source{Schema: avroRecord(name, `"int"`)}
	}
	m.paths["/schemas/ids/1"], m.paths["/schemas/ids/2"] = root, root
	return m
}

func TestReferencesAreFetchedTogetherAndKept(t *testing.T) {
	m, together := withReferences(referencesMax), make(chan struct{})
	var running, most atomic.Int32
	var open sync.Once
	r := serve(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if strings.HasPrefix(req.URL.Path, "/subjects") {
			n := running.Add(1)
			if most.Store(max(most.Load(), n)); n == requestsAtOnce {
				open.Do(func() { close(together) })
			}
			select {
			case <-together:
			case <-req.Context().Done():
			}
			running.Add(-1)
		}
		m.ServeHTTP(w, req)
	}))
	wantValue(t, r, framed(1, "\x02"), `{"a":1}`)
	if wantValue(t, r, framed(2, "\x02"), `{"a":1}`); m.requests.Load() != referencesMax+2 || most.Load() > requestsAtOnce {
		t.Errorf("%d requests, %d at once", m.requests.Load(), most.Load())
	}
}

func TestASlowSchemaAffectsNoOther(t *testing.T) {
	t.Parallel()
	m := withReferences(1)
	m.paths["/schemas/ids/3"] = source{Schema: `"int"`}
	var hangs atomic.Bool
	hangs.Store(true)
	r := serve(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if hangs.Load() && (req.URL.Path == "/schemas/ids/2" || strings.HasPrefix(req.URL.Path, "/subjects")) {
			<-req.Context().Done()
		}
		m.ServeHTTP(w, req)
	}))
	r.api.requestTime = 800 * time.Millisecond
	pass := stopClock(r)
	var slow sync.WaitGroup
	for id := range uint32(2) {
		slow.Go(func() { wantValue(t, r, framed(id+1, "\x02"), "!has not responded within") })
	}
	slow.Wait()
	r.api.requestTime = requestTime
	wantValue(t, r, framed(3, "\x02"), "1")
	hangs.Store(false)
	pass(retryTime)
	e := must.Get(r.entryOf(lookup{schemaID: schemaID{number: 1}, part: Value}))
	if <-e.done; e.before == nil {
		t.Error("records would have waited for the second attempt")
	}
	wantValue(t, r, framed(1, "\x02"), `{"a":1}`)
}

func TestARegistryThatHangsMakesOnlyOneRecordWait(t *testing.T) {
	var asked sync.Map
	r := serve(t, http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		asked.Store(req.URL.Path, true)
		<-req.Context().Done()
	}))
	r.api.requestTime = 20 * time.Millisecond
	stopClock(r)
	wantValue(t, r, framed(1, ""), "!has not responded within")
	wantValue(t, r, framed(2, ""), "!has not responded within")
	if _, waited := asked.Load("/schemas/ids/2"); waited {
		t.Error("the second record has waited too")
	}
}

func TestACallerWithADeadlineLeavesALongDownload(t *testing.T) {
	r := withSchema(t, "", `"int"`)
	e := &entry{done: make(chan struct{}), overdue: make(chan struct{})}
	close(e.overdue)
	r.cache[lookup{schemaID: schemaID{number: 1}, part: Value}] = e
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if got := r.Decode(ctx, Value, Record{Value: framed(1, "")}); ctx.Err() != nil || !strings.Contains(got.Reason, "not responded yet") {
		t.Errorf("%+v, %v", got, ctx.Err())
	}
}

func TestAddressesInTheFile(t *testing.T) {
	failing := &mock{}
	failing.status.Store(http.StatusServiceUnavailable)
	first := serve(t, failing).api.servers[0].base
	second := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "alice" || password != "secret/" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, `{"schema": "\"int\""}`)
	})).api.servers[0].base
	open := func(text string) (*Registry, error) {
		path := filepath.Join(t.TempDir(), "file")
		must.OK(t, os.WriteFile(path, []byte("schema.registry.url="+text), 0o600))
		return (&Options{configFile: path}).Open(config.Sources{})
	}
	r := must.Get(open(first + ", " + strings.Replace(second, "//", "//alice:secret%2F@", 1) + "\nbasic.auth.credentials.source=URL"))
	wantValue(t, r, framed(1, "\x02"), "1")
	if wantValue(t, r, framed(2, "\x02"), "1"); failing.requests.Load() != 1 || r.Notice("") != "" {
		t.Errorf("the first address got %d requests; %s", failing.requests.Load(), r.Notice(""))
	}
	if notice := must.Get(open(second + "\nbasic.auth.user.info='alice:secret'")).Notice(""); notice != "the quotes around the value of basic.auth.user.info are read as part of it" {
		t.Error(notice)
	}
	for text, want := range map[string]string{
		`"` + second + `"`:                "the quotes around the value of schema.registry.url",
		second + " # production":          "a comment after the value of schema.registry.url",
		"http://alice:secret/@localhost":  "credentials that a URL cannot hold",
		"http://alice:1/secret@localhost": "credentials that a URL cannot hold",
	} {
		if _, err := open(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
