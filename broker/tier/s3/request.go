package s3

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"millrace/broker/tier/store"
)

const (
	// unsigned stands for the hash of the body, which would take another pass over it. The signature covers Content-MD5.
	unsigned = "UNSIGNED-PAYLOAD"
	// A body of askFirstBytes or more is sent only when the server has accepted the headers. Otherwise a refusal would look
	// like a broken connection.
	askFirstBytes = 1 << 20
	refusalMax    = 64 << 10
	// correctionsMax lets one call correct its credentials, region, clock and address.
	correctionsMax = 4
)

// signer takes paths as they are, which is how S3 differs from other services of AWS.
var signer = v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })

type request struct {
	method    string
	key       string // with the prefix; empty for the bucket itself
	query     url.Values
	byteRange string
	body      *store.Body

	redirect string // host and port of a temporary redirect
	reloaded bool   // the credentials were loaded again for this request
}

// call sends a request, and passes a successful response to read, which may be nil. It sends the request again only if the
// refusal says how to correct it. Callers retry all other failures.
func (b *bucket) call(ctx context.Context, r request, read func(*http.Response) error) error {
	for corrections := 0; ; corrections++ {
		s, err := b.currentSession(ctx)
		if err != nil {
			return err
		}
		if err = b.send(ctx, s, r, read); err == nil {
			return nil
		}
		if refused, ok := errors.AsType[*refusal](err); !ok || corrections == correctionsMax || !b.correct(s, &r, refused) {
			return fmt.Errorf("s3://%s/%s: %w", b.name, cmp.Or(r.key, r.query.Get("prefix")), err)
		}
	}
}

// correct changes the session or the request as a refusal asks, and reports whether the request is worth sending again.
func (b *bucket) correct(s *session, r *request, refused *refusal) bool {
	next := *s
	switch {
	case refused.Region != s.region && regionName.MatchString(refused.Region):
		next.region, r.redirect = refused.Region, ""
	case refused.redirect != "":
		r.redirect = refused.redirect // for this request only, as S3 demands
		return true
	case refused.Code == "RequestTimeTooSkewed" && !refused.date.IsZero():
		next.skew = time.Until(refused.date)
	case staleCredentials[refused.Code] && !r.reloaded:
		// The SDK reads a file of credentials only once, although a tool may renew it.
		b.replaceSession(s, nil)
		s.transport.CloseIdleConnections()
		r.reloaded = true
		return true
	default:
		return false
	}
	b.replaceSession(s, &next)
	return true
}

func (b *bucket) send(ctx context.Context, s *session, r request, read func(*http.Response) error) (err error) {
	credentials, err := s.credentials.Retrieve(ctx)
	if err != nil {
		return fmt.Errorf("no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the broker a role (%w)", err)
	}
	u, err := b.address(s, r.key)
	if err != nil {
		return err
	}
	u.Host = cmp.Or(r.redirect, u.Host)
	u.RawQuery = r.query.Encode()
	req := (&http.Request{Method: r.method, URL: u, Header: http.Header{"X-Amz-Content-Sha256": {unsigned}}}).WithContext(ctx)
	if r.byteRange != "" {
		req.Header.Set("Range", r.byteRange)
	}
	if r.body != nil && r.body.Size > 0 {
		content := attach(req, r.body)
		defer func() { err = cmp.Or(content.takeBack(), err) }()
	}
	if err := signer.SignHTTP(ctx, credentials, req, unsigned, "s3", s.region, time.Now().Add(s.skew)); err != nil {
		return err
	}
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode/100 != 2:
		return refusalOf(u, resp)
	case read != nil:
		return read(resp)
	}
	return nil
}

// attach gives a request its body.
func attach(req *http.Request, body *store.Body) *lentReader {
	content := &lentReader{r: body.Open()}
	req.Body, req.ContentLength = io.NopCloser(content), body.Size
	if body.MD5 != nil {
		req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(body.MD5))
	}
	if body.Size >= askFirstBytes {
		req.Header.Set("Expect", "100-continue")
	}
	return content
}

// lentReader keeps net/http from reading a body after the request has returned.
type lentReader struct {
	mu  sync.Mutex
	r   io.Reader // nil once it is taken back
	err error
}

func (l *lentReader) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.r == nil {
		return 0, io.EOF
	}
	n, err := l.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		l.err = err
	}
	return n, err
}

// takeBack ends the reading, and returns the reader's own error.
func (l *lentReader) takeBack() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.r = nil
	return l.err
}
