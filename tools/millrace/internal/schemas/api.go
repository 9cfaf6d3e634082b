package schemas

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// api sends the requests of Confluent's REST API, which Karapace, Apicurio and Redpanda have too.
type api struct {
	client        *http.Client
	base          string // without credentials and without a slash at its end
	authorization string // the header; may be empty
}

// unavailable is a failure that other ids would have too.
type unavailable struct{ error }

// source is a schema as the registry returns it.
type source struct {
	Schema     string      `json:"schema"`
	SchemaType string      `json:"schemaType"` // empty for Avro
	References []reference `json:"references"`
}

type reference struct {
	Name    string `json:"name"` // the full name of an Avro type, or the path of a Protobuf import
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// imported is the text of a reference.
type imported struct{ name, text string }

// compiled is a schema that is ready for records.
type compiled struct {
	kind   string
	schema schema
	bytes  int // of its responses
}

// download is the fetch of one schema with its references.
type download struct {
	*api
	bytes   int
	seen    map[string]bool // by the reference's name
	imports []imported      // each after those that it refers to
}

func (a *api) fetch(ctx context.Context, id int32) (_ compiled, err error) {
	defer survive(&err)
	d := download{api: a, seen: map[string]bool{}}
	root, err := d.get(ctx, fmt.Sprint("/schemas/ids/", id), "schema with this id")
	if err == nil && root.SchemaType != "JSON" {
		err = d.follow(ctx, root.References)
	}
	if err != nil {
		return compiled{}, err
	}
	c := compiled{bytes: d.bytes}
	switch root.SchemaType {
	case "", "AVRO":
		c.kind = "Avro"
		c.schema, err = parseAvro(root.Schema, d.imports)
	case "PROTOBUF":
		c.kind = "Protobuf"
		c.schema, err = parseProtobuf(ctx, root.Schema, d.imports)
	case "JSON":
		c.kind, c.schema = "JSON Schema", parseJSONSchema(root.Schema)
	default:
		return compiled{}, fmt.Errorf("the schema has the unknown type %.30q", root.SchemaType)
	}
	if err != nil {
		return compiled{}, fmt.Errorf("the %s schema cannot be used: %s", c.kind, oneLine(err.Error()))
	}
	return c, nil
}

// follow fetches references and theirs, each name once, which also ends a cycle.
func (d *download) follow(ctx context.Context, references []reference) error {
	for _, ref := range references {
		if d.seen[ref.Name] {
			continue
		}
		if d.seen[ref.Name] = true; len(d.seen) > referencesMax {
			return fmt.Errorf("the schema has more than %d references", referencesMax)
		}
		if strings.Trim(ref.Subject, ".") == "" { // as a segment, it would lead to another path
			return fmt.Errorf("the schema refers to the invalid subject %.30q", ref.Subject)
		}
		version := "latest"
		if ref.Version > 0 {
			version = strconv.Itoa(ref.Version)
		}
		s, err := d.get(ctx, "/subjects/"+url.PathEscape(ref.Subject)+"/versions/"+version+"?deleted=true",
			fmt.Sprintf("version %s of the subject %.100q, to which the schema refers", version, ref.Subject))
		if err == nil {
			err = d.follow(ctx, s.References)
		}
		if err != nil {
			return err
		}
		d.imports = append(d.imports, imported{ref.Name, s.Schema})
	}
	return nil
}

// get requests one schema. what names it in an error.
func (d *download) get(ctx context.Context, path, what string) (s source, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.base+path, nil)
	if err != nil {
		return s, err
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if d.authorization != "" {
		req.Header.Set("Authorization", d.authorization)
	}
	resp, err := d.client.Do(req)
	if err != nil {
		return s, unreachable(err)
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	body, err := io.ReadAll(io.LimitReader(resp.Body, int64(sourceMax-d.bytes+1)))
	switch d.bytes += len(body); {
	case resp.StatusCode != http.StatusOK:
		return s, refusal(resp.StatusCode, body, what)
	case err != nil:
		return s, unreachable(err)
	case d.bytes > sourceMax:
		return s, fmt.Errorf("the schema and its references have more than %d MiB", sourceMax>>20)
	case json.Unmarshal(body, &s) != nil || s.Schema == "":
		return s, errors.New("the response of the schema registry is no schema; check its address")
	}
	return s, nil
}

// unreachable leaves the URL out of an error, so that all ids have the same reason.
func unreachable(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return unavailable{fmt.Errorf("the schema registry has not responded within %v", fetchTime)}
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		err = fmt.Errorf("%w; check %sssl.truststore.location in the file of --%s", err, settingPrefix, configFlag)
	}
	return unavailable{fmt.Errorf("the schema registry cannot be reached: %w", err)}
}

func refusal(status int, body []byte, what string) error {
	err := fmt.Errorf("the schema registry responds with %d %s", status, http.StatusText(status))
	switch {
	case status == http.StatusNotFound && !isMissingInRegistry(body):
		return fmt.Errorf("the schema registry has no %s, or its address has the wrong port or path", what)
	case status == http.StatusNotFound:
		return fmt.Errorf("the schema registry has no %s", what)
	case status == http.StatusUnauthorized:
		return unavailable{fmt.Errorf("%w; check %s in the file of --%s", err, userInfoSetting, configFlag)}
	case status/100 == 3:
		return unavailable{fmt.Errorf("%w, and redirects are not followed", err)}
	case status == http.StatusTooManyRequests, status > http.StatusInternalServerError:
		return unavailable{err}
	}
	return err
}

// isMissingInRegistry reports whether the body of a 404 response has one of the API's codes for a missing subject, version or
// schema, which begin at 40401. The response to a path that a server does not know has none.
func isMissingInRegistry(body []byte) bool {
	var failure struct {
		Code int `json:"error_code"`
	}
	return json.Unmarshal(body, &failure) == nil && failure.Code/100 == http.StatusNotFound
}
