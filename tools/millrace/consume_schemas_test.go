package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/must"
)

func TestConsumeDecodesWithASchemaRegistry(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"schema": %q}`, `{"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"}]}`)
	}))
	defer registry.Close()
	s := newShell(t)
	s.run("topic", "create", "a", "b", "-r", "1", "-p", "1")
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.DefaultProduceTopic("a")))
	defer client.Close()
	const user, cut = "\x00\x00\x00\x00\x07\x04a\x1b", "\x00\x00\x00\x00\x07\x04a"
	for _, value := range []string{user, cut, cut, "plain"} {
		must.OK(t, client.ProduceSync(t.Context(), kgo.KeyStringRecord(user, value)).FirstErr())
	}
	consume := func(args ...string) (out, notices string) {
		out, notices, err := s.try("", append([]string{"consume", "a", "--until", "end", "--schema-registry", registry.URL}, args...)...)
		must.OK(t, err)
		return out, notices
	}
	out, notices := consume()
	if out != `{"name":"a\u001b"}`+"\n"+cut+"\n"+cut+"\nplain\n" || notices != "note: a has values in Avro User, schema 7\n"+
		"note: the value at offset 1 of a:0 (Avro User, schema 7) is printed raw: it does not fit the schema: it ends in the middle of a value\n"+
		"note: 2 keys or values could not be decoded, and were printed raw\n" {
		t.Errorf("printed %q and %q", out, notices)
	}
	if out, _ = consume("-n", "1", "-f", "%k %v{hex}"); out != `{"name":"a\u001b"} 000000000704611b` {
		t.Errorf("printed %q", out)
	}
	if out, _ = consume("--json"); !strings.Contains(out, `"value_json":{"name":"a\u001b"},"value_schema":{"id":7,"type":"Avro","name":"User"}}`) {
		t.Errorf("printed %s", out)
	}
	_, _, err := s.try(out, "produce", "b", "--format", "json")
	must.OK(t, err)
	if out, _, _ = s.try("", "consume", "b", "--until", "end", "-n", "1"); out != user+"\n" {
		t.Errorf("the copy has %q", out)
	}
}

func TestUnusedSettingsOfTheRegistryAreNamed(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	for _, c := range []struct {
		settings string
		shared   bool // with --command-config
		unused   string
	}{
		{"basic.auth.credentials.source=USER_INFO\nbasic.auth.user.info=a:secret\nschema.registry.ssl.enabled.protocols=TLSv1.3", false, ""},
		{"basic.auth.userinfo=a:secret\nssl.ca.location=secret", false, "basic.auth.userinfo (use basic.auth.user.info), ssl.ca.location (use schema.registry.ssl.truststore.location)"},
		{"basic.auth.credentials.source=SASL_INHERIT\nssl.key.password=secret", false, "basic.auth.credentials.source, ssl.key.password (use schema.registry.ssl.key.password)"},
		{"schema.registry.ssl.verify=false\nsecret", false, "schema.registry.ssl.verify, 1 line(s) without the name of a setting"},
		{"security.protocol=PLAINTEXT\nbearer.auth.token=secret", true, ""},
		{"security.protocol=PLAINTEXT\nbasic.auth.userinfo=a:secret", true, "basic.auth.userinfo (use basic.auth.user.info)"},
	} {
		file := settingsFile(t, "schema.registry.url=http://127.0.0.1:1\n"+c.settings) // without records it gets no request
		args, want := []string{"consume", "a", "--until", "end", "--schema-registry-config", file}, ""
		if c.shared {
			args = append(args, "--command-config", file)
		}
		if c.unused != "" {
			want = "--schema-registry-config ignores these settings of " + file + ": " + c.unused
		}
		if _, said, err := s.try("", args...); err != nil || notesIn(said) != want {
			t.Errorf("%q: %v, %q", c.settings, err, said)
		}
	}
}

func TestConsumeTellsWhatItCouldNotDecode(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/schemas/ids/1":
			fmt.Fprintf(w, `{"schema": %q}`, `[{"type": "enum", "name": "A", "symbols": ["X"]}, {"type": "enum", "name": "B", "symbols": ["X"]}]`)
		case "/schemas/ids/2":
			w.WriteHeader(http.StatusForbidden)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer registry.Close()
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.DefaultProduceTopic("a")))
	defer client.Close()
	records := []*kgo.Record{kgo.StringRecord("\x00\x00\x00\x00\x02")}
	for i := range byte(200) {
		records = append(records, &kgo.Record{
			Key: []byte{0, 0, 1, 0, i, 0, 0, 0}, Value: []byte{2, 0}, Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: []byte{0, 0, 0, 0, 1}}},
		})
	}
	must.OK(t, client.ProduceSync(t.Context(), records...).FirstErr())
	consume := func(args ...string) (out, notices string, err error) {
		return s.try("", append([]string{"consume", "a", "--until", "end", "--schema-registry", registry.URL}, args...)...)
	}
	if out, _, err := consume("-n", "1"); out != "\x00\x00\x00\x00\x02\n" || err == nil || !strings.Contains(err.Error(), "nothing could be decoded: the schema registry responds with 403") {
		t.Errorf("%q, %v", out, err)
	}
	out, notices, err := consume("--json")
	if err != nil || !strings.Contains(out, `"value_json":"X","value_schema":{"id":1,"type":"Avro","name":"B"}`) || strings.Count(notices, "the key at") != 1 || !strings.Contains(notices, "--decode-values-only") {
		t.Errorf("%.500s, %s, %v", out, notices, err)
	}
	if out, notices, err = consume("--from", "-1", "-f", "%k%v", "--decode-values-only"); err != nil || out != string(records[200].Key)+`{"B":"X"}` || strings.Contains(notices, "key") {
		t.Errorf("%q, %s, %v", out, notices, err)
	}
	_, notices, _ = s.try("", "consume", "a", "--until", "0", "--command-config", settingsFile(t, "schema.registry.url="+registry.URL))
	if !strings.Contains(notices, "schema.registry.url (use --schema-registry-config)") {
		t.Error(notices)
	}
}
