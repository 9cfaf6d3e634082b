package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	smithyxml "github.com/aws/smithy-go/encoding/xml"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"millrace/broker/tier/store"
)

const (
	// A body of askFirstBytes or more is sent only when the server has accepted the headers. Otherwise a refusal would look
	// like a broken connection. Smaller bodies save that round trip as long as the server accepts requests.
	askFirstBytes = 1 << 20
	// responseMax limits a response that is not an object. The largest is a listing, with at most 1000 keys of 1024 bytes.
	responseMax = 16 << 20
	// correctionsMax lets one call correct its credentials, region and address once, and its clock twice.
	correctionsMax = 5
)

// operation calls one method of the client, to which it passes the options.
type operation func(c *awss3.Client, options func(*awss3.Options)) error

// request is the state of one call.
type request struct {
	action   string
	redirect string // host and port of a temporary redirect
	renewed  bool   // the credentials were renewed for this request
	mistimed int    // number of refusals of its time
}

// call runs an operation, and names key in its error. It runs the operation again only if the refusal says how to correct the
// request. Callers retry all other failures.
func (b *bucket) call(ctx context.Context, action, key string, op operation) error {
	r := request{action: action}
	for corrections := 0; ; corrections++ {
		s, err := b.currentSession(ctx)
		if err != nil {
			return err
		}
		keys, err := b.keys(ctx, s)
		if err == nil {
			err = b.send(ctx, s, keys, r, op)
		}
		if err == nil {
			return nil
		}
		if refused, ok := errors.AsType[*refusal](err); !ok || corrections == correctionsMax || !b.correct(ctx, s, keys, &r, refused) {
			return fmt.Errorf("s3://%s/%s: %w", b.name, key, err)
		}
	}
}

// correct changes the session or the request as a refusal asks, and reports whether the request is worth sending again.
// The SDK follows neither a bucket to its region nor a redirect with a new signature.
func (b *bucket) correct(ctx context.Context, s *session, keys aws.Credentials, r *request, refused *refusal) bool {
	switch {
	case refused.Region != s.region && regionName.MatchString(refused.Region):
		next := *s
		next.region, next.guessed, r.redirect = refused.Region, false, ""
		b.replaceSession(s, &next)
	case refused.redirect != "":
		r.redirect = refused.redirect // for this request only, as S3 demands
	case refused.ofTime() && r.mistimed < 2: // see setDate
		r.mistimed++
	case refused.mayBeOfCredentials() && !r.renewed:
		r.renewed = true
		return b.renew(ctx, s, keys, staleCredentials[refused.Code])
	default:
		return false
	}
	return true
}

// send runs an operation once.
func (b *bucket) send(ctx context.Context, s *session, keys aws.Credentials, r request, op operation) error {
	var failure error
	err := op(s.client, func(o *awss3.Options) {
		o.Region = s.region
		o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return keys, nil })
		if o.ContinueHeaderThresholdBytes = 1; b.accepted.Load() {
			o.ContinueHeaderThresholdBytes = askFirstBytes
		}
		o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
			return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("Adjust", r.adjust), "Signing", middleware.Before)
		})
		o.HTTPClient = smithyhttp.ClientDoFunc(func(req *http.Request) (resp *http.Response, _ error) {
			if resp, failure = b.exchange(s, r.action, req); resp == nil {
				return nil, failure
			}
			r.setDate(resp, failure)
			return resp, nil // also a refusal, from which the client learns the time
		})
	})
	switch _, ofSDK := errors.AsType[*smithy.OperationError](err); {
	case !ofSDK:
		return cmp.Or(err, failure)
	case failure != nil:
		return failure
	case ctx.Err() != nil:
		return context.Cause(ctx) // the SDK would report a call that has run out of time as cancelled
	}
	return fmt.Errorf("%.2000w", err)
}

// setDate decides by which clock later requests are signed. The SDK would take the Date of every response, which a proxy with a wrong
// clock may have written. It gets one only if the server has refused a request's time: first the server's, and if that is refused too,
// this machine's.
func (r request) setDate(resp *http.Response, failure error) {
	refused, ok := errors.AsType[*refusal](failure)
	if !ok || !refused.ofTime() {
		resp.Header.Del("Date")
	} else if r.mistimed > 0 {
		resp.Header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	} else if at, err := time.Parse(time.RFC3339, refused.ServerTime); err == nil {
		resp.Header.Set("Date", at.UTC().Format(http.TimeFormat))
	}
}

// adjust changes a request before it is signed. It removes what the SDK adds and S3 does not need: Google's store rewrites
// Accept-Encoding, which breaks the signature, and is reported to fail on the other three as well.
func (r request) adjust(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
	req := in.Request.(*smithyhttp.Request)
	for _, name := range []string{"Accept-Encoding", "Amz-Sdk-Invocation-Id", "Amz-Sdk-Request"} {
		req.Header.Del(name)
	}
	query := req.URL.Query()
	query.Del("x-id")
	req.URL.Host, req.URL.RawQuery = cmp.Or(r.redirect, req.URL.Host), query.Encode()
	return next.HandleFinalize(ctx, in)
}

// exchange sends a signed request. It returns the response, if there is one, and the error that the call must report.
func (b *bucket) exchange(s *session, action string, req *http.Request) (*http.Response, error) {
	resp, err := s.transport.RoundTrip(req)
	accepted := err == nil && resp.StatusCode/100 == 2
	b.accepted.Store(accepted)
	if err != nil {
		return nil, b.unanswered(s, err)
	}
	if accepted && action == actionGet {
		return resp, nil
	}
	// The SDK would read these responses without a limit.
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(store.Progress(req.Context(), resp.Body), responseMax))
	resp.Body = io.NopCloser(bytes.NewReader(body))
	switch {
	case !accepted:
		return resp, refusalOf(action, req.URL, resp, body)
	case err == nil && action == actionList:
		// The SDK takes an empty response, or any other document, for the listing of an empty store.
		if root, _ := smithyxml.FetchRootElement(xml.NewDecoder(bytes.NewReader(body))); root.Name.Local != "ListBucketResult" {
			err = fmt.Errorf("the response is no listing: its root element is %.60q", root.Name.Local)
		}
	}
	return resp, err
}

// unanswered prepares the next attempt after a request that got no response, and returns the error to report.
func (b *bucket) unanswered(s *session, err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	s.transport.CloseIdleConnections() // what has ended one connection has probably ended the others
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		b.discard(s) // the file of AWS_CA_BUNDLE may have changed
		return fmt.Errorf("%w (AWS_CA_BUNDLE names a file with the certificates to trust)", err)
	}
	if s.guessed {
		if s.region == fallbackRegion && s.credentials.ofMachine {
			b.discard(s) // the machine may tell its region next time
		}
		return fmt.Errorf("%w (no region is configured, so %s was tried: add ?region=NAME to the URL)", err, s.region)
	}
	return err
}
