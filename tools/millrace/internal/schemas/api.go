package schemas

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"millrace/internal/dial"
)

// api sends the requests of Confluent's REST API, which Karapace, Apicurio and Redpanda have too.
type api struct {
	client *http.Client
	// servers have the same schemas. A request goes to the current one, and to the next ones if that fails.
	servers []*server
	current atomic.Int32
	// requestTime is the constant of that name, except in tests.
	requestTime time.Duration
	references  referenceCache
}

// server is one of the operator's addresses.
type server struct {
	base          string // without credentials and without a slash at its end
	authorization string // the header; may be empty
	apicurio      bool
	responses     atomic.Int64
	// unproven reports that base has a path of no known form, under which no schema has been found yet.
	unproven atomic.Bool
}

// The kinds of failure. One error may have several.
type (
	// unavailable is a failure that other ids would have too.
	unavailable struct{ error }
	// slow is a request or a download that has timed out.
	slow struct{ error }
	// denied is a refusal of the credentials, or of their permissions.
	denied struct{ error }
	// throttled asks for fewer requests.
	throttled struct{ error }
	// notFound says that the registry has no such schema.
	notFound struct{ error }
)

func (e unavailable) Unwrap() error { return e.error }

func is[Kind error](err error) bool {
	_, found := errors.AsType[Kind](err)
	return found
}

// request names what is asked for.
type request struct {
	path   string
	native bool   // path is one of Apicurio's own API
	what   string // for an error
}

// get returns the body of a response from the first server that works. Of a longer body it returns limit+1 bytes.
func (a *api) get(ctx context.Context, r request, limit int64) (body []byte, err error) {
	first := int(a.current.Load())
	for i := range a.servers {
		at := (first + i) % len(a.servers)
		if body, err = a.getFrom(ctx, a.servers[at], r, limit); !is[unavailable](err) || ctx.Err() != nil {
			a.current.Store(int32(at))
			break
		}
	}
	return body, err
}

// probePath is cheap for a registry. Any response to it shows that a slow request is slow by itself.
const probePath = "/schemas/types"

func (a *api) getFrom(download context.Context, s *server, r request, limit int64) ([]byte, error) {
	awaitAddress(download, s.base)
	ctx, cancel := context.WithTimeout(download, a.requestTime)
	defer cancel()
	responses := s.responses.Load()
	probe := time.AfterFunc(a.requestTime/2, func() { _, _, _ = a.send(ctx, s, s.base+probePath, 0) })
	defer probe.Stop()
	base := s.base
	if r.native {
		base = apicurioPath.ReplaceAllString(base, apicurioAPI)
	}
	status, body, err := a.send(ctx, s, base+r.path, limit)
	switch {
	case err != nil && download.Err() != nil:
		return nil, slow{fmt.Errorf("the schema and its references have not arrived within %v", fetchTime)}
	case err != nil && ctx.Err() != nil:
		err = slow{fmt.Errorf("the schema registry has not responded within %v", a.requestTime)}
		if s.responses.Load() == responses {
			err = unavailable{err}
		}
		return nil, err
	case err != nil:
		return nil, unreachable(err)
	case status != http.StatusOK:
		return nil, refusal(status, r.what, s.unproven.Load() || !isMissingInRegistry(body) && !r.native)
	}
	s.unproven.Store(false)
	return body, nil
}

// awaitAddress waits for the first look-up of a server, or of its proxy, which must not count as the time of a request.
func awaitAddress(ctx context.Context, base string) {
	if req, err := http.NewRequestWithContext(ctx, http.MethodGet, base, nil); err == nil {
		proxy, _ := http.ProxyFromEnvironment(req) // send reports the errors
		dial.System.Await(ctx, cmp.Or(proxy, req.URL).Hostname())
	}
}

func (a *api) send(ctx context.Context, s *server, address string, limit int64) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json, */*;q=0.5")
	if s.authorization != "" {
		req.Header.Set("Authorization", s.authorization)
	}
	resp, err := a.client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	if body, err = io.ReadAll(io.LimitReader(resp.Body, limit+1)); err != nil && resp.StatusCode == http.StatusOK {
		return 0, nil, err
	}
	s.responses.Add(1)
	return resp.StatusCode, body, nil
}

// unreachable leaves the URL out of an error, so that all ids have the same reason.
func unreachable(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if is[x509.UnknownAuthorityError](err) {
		err = fmt.Errorf("%w; check %sssl.truststore.location in the file of --%s", err, settingPrefix, configFlag)
	}
	return unavailable{fmt.Errorf("the schema registry cannot be reached: %w", err)}
}

func refusal(status int, what string, doubtfulAddress bool) error {
	err := fmt.Errorf("the schema registry responds with %d %s", status, http.StatusText(status))
	switch {
	case status == http.StatusNotFound && doubtfulAddress:
		return notFound{fmt.Errorf("the schema registry has no %s, or its address has the wrong port or path", what)}
	case status == http.StatusNotFound:
		return notFound{fmt.Errorf("the schema registry has no %s", what)}
	case status == http.StatusUnauthorized:
		return unavailable{denied{fmt.Errorf("%w; check %s in the file of --%s", err, userInfoSetting, configFlag)}}
	case status == http.StatusForbidden:
		return denied{err}
	case status/100 == 3:
		return unavailable{fmt.Errorf("%w, and redirects are not followed", err)}
	case status == http.StatusTooManyRequests:
		return unavailable{throttled{err}}
	case status > http.StatusInternalServerError:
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
