package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// mockRegistry stores what serializers register through the APIs of Confluent, Apicurio 2 and Apicurio 3, and returns it unchanged.
type mockRegistry struct {
	mu      sync.Mutex
	schemas []registered // by id, from 1
}

type registered struct {
	Schema     string            `json:"schema"`
	SchemaType string            `json:"schemaType,omitempty"`
	References []json.RawMessage `json:"references"`
	Subject    string            `json:"subject"`
	Version    int               `json:"version"`
	ID         int               `json:"id"`
	GUID       string            `json:"guid"`
}

// globalIDs is what Apicurio's global ids exceed its content ids by, so that one cannot pass for the other.
const globalIDs = 1000

func (m *mockRegistry) add(s registered) registered {
	for _, known := range m.schemas {
		if known.Subject == s.Subject && known.Schema == s.Schema {
			return known
		} else if known.Subject == s.Subject {
			s.Version = known.Version
		}
	}
	s.ID, s.Version = len(m.schemas)+1, s.Version+1
	s.GUID, s.References = fmt.Sprintf("00000000-0000-4000-8000-%012d", s.ID), append([]json.RawMessage{}, s.References...)
	m.schemas = append(m.schemas, s)
	return s
}

// find returns the newest schema that the values in a request's path select.
func (m *mockRegistry) find(r *http.Request) (found registered) {
	for _, s := range m.schemas {
		version := r.PathValue("version")
		if r.PathValue("id") == strconv.Itoa(s.ID) || r.PathValue("global") == strconv.Itoa(s.ID+globalIDs) || r.PathValue("guid") == s.GUID ||
			r.PathValue("subject") == s.Subject && (version == "latest" || version == strconv.Itoa(s.Version)) {
			found = s
		}
	}
	return found
}

// forConfluent renames the members of Apicurio's references.
func forConfluent(s registered) any {
	references := []json.RawMessage{}
	for _, text := range s.References {
		var r struct{ Name, ArtifactID, Version string }
		if json.Unmarshal(text, &r) == nil && r.ArtifactID != "" {
			text = fmt.Appendf(nil, `{"name": %q, "subject": %q, "version": %s}`, r.Name, r.ArtifactID, r.Version)
		}
		references = append(references, text)
	}
	s.References = references
	return s
}

func apicurioMetadata(s registered) map[string]any {
	return map[string]any{"contentId": s.ID, "globalId": s.ID + globalIDs, "version": strconv.Itoa(s.Version), "groupId": "default"}
}

// startMockRegistry returns the address of Confluent's API, which is also at /apis/ccompat/v7.
func startMockRegistry(t *testing.T) string {
	m, mux := new(mockRegistry), http.NewServeMux()
	handle := func(pattern string, respond func(r *http.Request, body []byte) any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			m.mu.Lock()
			defer m.mu.Unlock()
			w.Header().Set("Content-Type", "application/json")
			switch response := respond(r, body).(type) {
			case nil:
				w.WriteHeader(http.StatusNotFound)
				fmt.Fprint(w, `{"error_code": 40403, "message": "not found"}`)
			case string:
				fmt.Fprint(w, response)
			default:
				_ = json.NewEncoder(w).Encode(response)
			}
		})
	}
	get := func(path string, form func(registered) any) {
		handle("GET "+path, func(r *http.Request, _ []byte) any {
			if s := m.find(r); s.ID > 0 {
				return form(s)
			}
			return nil
		})
	}
	for _, path := range []string{"/schemas/ids/{id}", "/schemas/guids/{guid}", "/subjects/{subject}/versions/{version}"} {
		get(path, forConfluent)
		get("/apis/ccompat/v7"+path, forConfluent)
	}
	for _, path := range []string{"/ids/globalIds/{global}", "/groups/default/artifacts/{subject}/versions/{version}"} {
		get("/apis/registry/v2"+path, func(s registered) any { return s.Schema })
		get("/apis/registry/v2"+path+"/references", func(s registered) any { return s.References })
	}
	for _, path := range []string{"/subjects/{subject}", "/subjects/{subject}/versions"} {
		handle("POST "+path, func(r *http.Request, body []byte) any {
			s := registered{Subject: r.PathValue("subject")}
			_ = json.Unmarshal(body, &s)
			s.Version = 0
			return m.add(s)
		})
	}
	type content struct {
		Content    string
		References []json.RawMessage
	}
	handle("POST /apis/registry/v2/groups/{group}/artifacts", func(r *http.Request, body []byte) any {
		var c content
		if strings.Contains(r.Header.Get("Content-Type"), "extended") {
			_ = json.Unmarshal(body, &c)
		}
		s := m.add(registered{Schema: cmp.Or(c.Content, string(body)), References: c.References, SchemaType: r.Header.Get("X-Registry-ArtifactType"), Subject: r.Header.Get("X-Registry-ArtifactId")})
		metadata := apicurioMetadata(s)
		metadata["id"] = s.Subject
		return metadata
	})
	handle("POST /apis/registry/v3/groups/{group}/artifacts", func(_ *http.Request, body []byte) any {
		var a struct {
			ArtifactID, ArtifactType string
			FirstVersion             struct{ Content content }
		}
		_ = json.Unmarshal(body, &a)
		metadata := apicurioMetadata(m.add(registered{Schema: a.FirstVersion.Content.Content, References: a.FirstVersion.Content.References, SchemaType: a.ArtifactType, Subject: a.ArtifactID}))
		metadata["artifactId"] = a.ArtifactID
		return map[string]any{"artifact": map[string]any{"artifactId": a.ArtifactID}, "version": metadata}
	})
	handle("/", func(*http.Request, []byte) any { return nil })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}
