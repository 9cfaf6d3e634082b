package schemas

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"millrace/broker/config"
	"millrace/internal/testkit/must"
)

// mock is a registry with a schema for each path. It counts the requests.
type mock struct {
	paths    map[string]source
	status   atomic.Int32 // of all responses, unless it is 0
	requests atomic.Int32
}

func (m *mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.requests.Add(1)
	switch s, found := m.paths[r.URL.EscapedPath()]; {
	case m.status.Load() != 0:
		w.WriteHeader(int(m.status.Load()))
	case !found:
		http.NotFound(w, r)
	default:
		_ = json.NewEncoder(w).Encode(s)
	}
}

func serve(t testing.TB, h http.Handler) *Registry {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return must.Get((&Options{address: server.URL}).Open(config.Sources{}))
}

// withSchema returns a registry that has the schema 1.
func withSchema(t testing.TB, kind, text string) *Registry {
	return serve(t, &mock{paths: map[string]source{"/schemas/ids/1": {Schema: text, SchemaType: kind}}})
}

func framed(id uint32, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), payload...)
}

// wantValue decodes a value. want is its JSON, or after "!" a part of the reason.
func wantValue(t *testing.T, r *Registry, data []byte, want string) *Result {
	t.Helper()
	got := r.Decode(t.Context(), Value, Record{Value: data})
	if reason, fails := strings.CutPrefix(want, "!"); fails && (got.JSON != nil || !strings.Contains(got.Reason, reason)) || !fails && string(got.JSON) != want {
		t.Errorf("%.60q:\n got %.300s (%s)\nwant %.300s", data, got.JSON, got.Reason, want)
	}
	return got
}
