package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Apicurio gives a schema a content id and a global id. Its form of Confluent's API takes content ids, but the serializers of
// Apicurio 2 write global ids. Those are looked up in its own API on the same server.

// apicurioPath matches the end of an address of Apicurio, and apicurioAPI replaces it. Apicurio 2 and 3 both have that version.
var apicurioPath = regexp.MustCompile(`/apis/ccompat/v\d+$`)

const apicurioAPI = "/apis/registry/v2"

func (a *api) isApicurio() bool { return a.servers[0].apicurio }

// artifact is a version of a schema in Apicurio's own API.
type artifact struct {
	Group   string `json:"groupId"`
	ID      string `json:"artifactId"`
	Version string `json:"version"`
}

func (d *download) artifactVersion(ctx context.Context, a artifact) (source, error) {
	segments := []string{"groups", cmp.Or(a.Group, "default"), "artifacts", a.ID, "versions", cmp.Or(a.Version, "latest")}
	if slices.ContainsFunc(segments, func(s string) bool { return !isSegment(s) }) {
		return source{}, fmt.Errorf("the schema refers to the invalid artifact %.30q", a.ID)
	}
	for i, s := range segments {
		segments[i] = url.PathEscape(s)
	}
	what := fmt.Sprintf("version %.30q of the artifact %.100q, to which the schema refers", a.Version, a.ID)
	return d.artifact(ctx, request{path: "/" + strings.Join(segments, "/"), native: true, what: what})
}

// artifact requests the text of a schema, and then its references.
func (d *download) artifact(ctx context.Context, r request) (source, error) {
	text, err := d.body(ctx, r)
	if err != nil {
		return source{}, err
	}
	r.path += "/references"
	list, err := d.body(ctx, r)
	var references []struct {
		artifact
		Name string `json:"name"`
	}
	if err == nil && json.Unmarshal(list, &references) != nil {
		err = errNoSchema
	}
	if err != nil && !is[notFound](err) { // the first releases had no references
		return source{}, err
	}
	s := source{Schema: string(text), SchemaType: typeOf(string(text)), bytes: len(text) + len(list)}
	for _, ref := range references {
		s.References = append(s.References, reference{Name: ref.Name, artifact: ref.artifact})
	}
	return s, nil
}

// typeOf tells the type of a schema from its text, because the response does not name it.
func typeOf(text string) string {
	strict := strictJSON(text)
	var object map[string]json.RawMessage
	switch {
	case !json.Valid(strict):
		return "PROTOBUF"
	case json.Unmarshal(strict, &object) != nil:
		return "AVRO"
	case object["$schema"] != nil, object["type"] == nil, string(object["type"]) == `"object"`:
		return "JSON"
	}
	return "AVRO"
}
