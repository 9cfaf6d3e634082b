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
	"os"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/encoding/httpbinding"
	"github.com/aws/smithy-go/logging"

	"millrace/broker/tier/store"
)

const (
	// unsigned stands for the hash of the body, which would take another pass over it. The signature covers Content-MD5.
	unsigned = "UNSIGNED-PAYLOAD"
	// A body of askFirstBytes or more is sent only when the server has accepted the headers. Otherwise a refusal would look
	// like a broken connection.
	askFirstBytes = 1 << 20
	refusalMax    = 64 << 10
)

// signer takes paths as they are, which is how S3 differs from other services of AWS.
var signer = v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })

type request struct {
	method    string
	key       string // with the prefix; empty for the bucket itself
	query     url.Values
	byteRange string
	body      *store.Body
}

// configuration returns the AWS configuration, with the URL's options laid over it.
func (b *bucket) configuration(ctx context.Context) (*aws.Config, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.config != nil {
		return b.config, nil
	}
	client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConnsPerHost, t.ResponseHeaderTimeout, t.DisableCompression = 32, time.Minute, true
	})
	c, err := config.LoadDefaultConfig(ctx, config.WithRegion(b.region), config.WithDefaultRegion("us-east-1"),
		config.WithHTTPClient(client), config.WithLogger(logging.Nop{}))
	if err != nil {
		return nil, fmt.Errorf("AWS configuration: %w", err)
	}
	c.BaseEndpoint = new(cmp.Or(b.endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), aws.ToString(c.BaseEndpoint)))
	b.config = &c
	return b.config, nil
}

// address returns the URL of a key. An empty endpoint means Amazon, whose certificates do not cover buckets with dots.
func (b *bucket) address(endpoint, region, key string) (*url.URL, error) {
	inPath := b.pathStyle == "true" || b.pathStyle == "" && (endpoint != "" || strings.Contains(b.name, "."))
	if endpoint == "" {
		if endpoint = "https://s3." + region + ".amazonaws.com"; strings.HasPrefix(region, "cn-") {
			endpoint += ".cn"
		}
	}
	u, err := url.Parse(strings.TrimSuffix(endpoint, "/"))
	if err != nil {
		return nil, errors.New("the endpoint or the region of the AWS configuration is malformed")
	}
	switch {
	case !inPath:
		u.Host, u.Path = b.name+"."+u.Host, u.Path+"/"+key
	case key == "":
		u.Path += "/" + b.name
	default:
		u.Path += "/" + b.name + "/" + key
	}
	u.RawPath = httpbinding.EscapePath(u.Path, false)
	return u, nil
}

// call sends a request, and passes a successful response to read, which may be nil. If the server says that the bucket is in
// another region, call sends the request once more, to that region.
func (b *bucket) call(ctx context.Context, r request, read func(*http.Response) error) error {
	c, err := b.configuration(ctx)
	if err != nil {
		return err
	}
	err = b.send(ctx, c, r, read)
	if refused, ok := errors.AsType[*refusal](err); ok && refused.Region != c.Region && regionName.MatchString(refused.Region) {
		moved := c.Copy()
		moved.Region = refused.Region
		b.mu.Lock()
		b.config = &moved
		b.mu.Unlock()
		err = b.send(ctx, &moved, r, read)
	}
	if err != nil {
		return fmt.Errorf("s3://%s/%s: %w", b.name, cmp.Or(r.key, r.query.Get("prefix")), err)
	}
	return nil
}

func (b *bucket) send(ctx context.Context, c *aws.Config, r request, read func(*http.Response) error) (err error) {
	credentials, err := c.Credentials.Retrieve(ctx)
	if err != nil {
		return fmt.Errorf("no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the broker a role (%w)", err)
	}
	u, err := b.address(*c.BaseEndpoint, c.Region, r.key)
	if err != nil {
		return err
	}
	u.RawQuery = r.query.Encode()
	req := (&http.Request{Method: r.method, URL: u, Header: http.Header{"X-Amz-Content-Sha256": {unsigned}}}).WithContext(ctx)
	if r.byteRange != "" {
		req.Header.Set("Range", r.byteRange)
	}
	if r.body != nil && r.body.Size > 0 {
		content := attach(req, r.body)
		defer func() { err = cmp.Or(content.takeBack(), err) }()
	}
	if err := signer.SignHTTP(ctx, credentials, req, unsigned, "s3", c.Region, time.Now()); err != nil {
		return err
	}
	resp, err := c.HTTPClient.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err // without the URL, which call adds
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode/100 != 2:
		return refusalOf(resp)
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
