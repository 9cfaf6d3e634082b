package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"

	"millrace/broker/tier/store"
)

// prefixMax leaves room for our part of a key, which may have 1024 bytes in all.
const prefixMax = 800

var (
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,254}$`)
	regionName = regexp.MustCompile(`^[A-Za-z0-9-]{1,63}$`)
)

// bucket implements store.Store.
type bucket struct {
	url, name string
	prefix    string // empty, or ends with a slash
	endpoint  string
	pathStyle string // "true", "false", or empty: true for every server but Amazon's

	mu     sync.Mutex
	region string // empty until the configuration is loaded, unless the URL has one
	client *s3.Client
}

// Open returns the store for s3://BUCKET/PREFIX?endpoint=URL&region=NAME&path-style=BOOL. Its errors never repeat the URL,
// in which a user may have put a secret.
func Open(u *url.URL) (store.Store, error) {
	b := &bucket{url: u.String(), name: u.Host}
	if b.prefix = strings.Trim(u.Path, "/"); b.prefix != "" {
		b.prefix += "/"
	}
	query, err := url.ParseQuery(u.RawQuery)
	switch {
	case u.User != nil:
		return nil, errors.New("the URL must not have credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case err != nil || u.Fragment != "":
		return nil, errors.New("write the options as ?NAME=VALUE&NAME=VALUE")
	case !bucketName.MatchString(b.name):
		return nil, errors.New("s3:// must be followed by the name of a bucket; ?endpoint=URL names the server")
	case len(b.prefix) > prefixMax:
		return nil, fmt.Errorf("the prefix has more than %d bytes", prefixMax)
	}
	for name, values := range query {
		if err := b.setOption(name, values[len(values)-1]); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func (b *bucket) setOption(name, value string) error {
	switch name {
	case "endpoint":
		u, err := url.Parse(value)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
			return errors.New("write the endpoint as http://HOST:PORT or https://HOST:PORT")
		}
		b.endpoint = value
	case "region":
		if b.region = value; !regionName.MatchString(value) {
			return errors.New("write the region like eu-west-1")
		}
	case "path-style":
		if b.pathStyle = value; value != "true" && value != "false" {
			return errors.New("path-style must be true or false")
		}
	default:
		return fmt.Errorf("unknown option %.40q: the options are endpoint, region and path-style", name)
	}
	return nil
}

// connect returns the client and the region that it signs for.
func (b *bucket) connect(ctx context.Context) (*s3.Client, string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client != nil {
		return b.client, b.region, nil
	}
	transport := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConnsPerHost, t.ResponseHeaderTimeout = 32, time.Minute
	})
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion(b.region), config.WithDefaultRegion("us-east-1"),
		config.WithHTTPClient(transport), config.WithLogger(logging.Nop{}))
	if err != nil {
		return nil, "", fmt.Errorf("AWS configuration: %w", err)
	}
	b.region = cfg.Region
	b.client = s3.NewFromConfig(cfg, func(o *s3.Options) {
		if b.endpoint != "" {
			o.BaseEndpoint = &b.endpoint
		}
		o.UsePathStyle = b.pathStyle == "true" || b.pathStyle == "" && o.BaseEndpoint != nil
		o.Retryer, o.RetryMaxAttempts = aws.NopRetryer{}, 0
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})
	return b.client, b.region, nil
}

// call sends a request. If the server says that the bucket is in another region, it sends it once more, to that region.
func (b *bucket) call(ctx context.Context, key string, send func(*s3.Client) error) error {
	client, region, err := b.connect(ctx)
	if err != nil {
		return err
	}
	err = send(client)
	if r, ok := errors.AsType[*awshttp.ResponseError](err); ok && r.Response != nil && r.Response.Response != nil {
		if actual := r.Response.Header.Get("X-Amz-Bucket-Region"); actual != region && regionName.MatchString(actual) {
			client = s3.New(client.Options(), func(o *s3.Options) { o.Region = actual })
			b.mu.Lock()
			b.client, b.region = client, actual
			b.mu.Unlock()
			err = send(client)
		}
	}
	if err != nil {
		return fmt.Errorf("s3://%s/%s%s: %w", b.name, b.prefix, key, explain(err))
	}
	return nil
}

// advice says what to do about the error codes whose own messages do not.
var advice = map[string]string{
	"AccessDenied":          "the broker needs s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket",
	"InvalidAccessKeyId":    "check AWS_ACCESS_KEY_ID",
	"InvalidObjectState":    "the object was archived: restore it, and remove the bucket's lifecycle rule",
	"NoSuchBucket":          "create the bucket",
	"RequestTimeTooSkewed":  "correct this machine's clock",
	"SignatureDoesNotMatch": "check AWS_SECRET_ACCESS_KEY",
}

// explain converts an error of the SDK. Only NoSuchKey means that an object is missing: another 404 may come from a proxy or
// a missing bucket.
func explain(err error) error {
	refusal, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		if failed, ok := errors.AsType[*url.Error](err); ok && !strings.Contains(err.Error(), "credentials") {
			return failed.Err
		}
		if strings.Contains(err.Error(), "get identity") {
			return fmt.Errorf("no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the broker a role: %w", err)
		}
		return err
	}
	switch code := refusal.ErrorCode(); code {
	case "NoSuchKey":
		return store.ErrNotFound
	case "InvalidRange", "RequestedRangeNotSatisfiable":
		return store.ErrShort
	default:
		text := fmt.Sprintf("%.100s: %.300s", code, cmp.Or(refusal.ErrorMessage(), "the server refused the request"))
		if advice[code] != "" {
			text += " (" + advice[code] + ")"
		}
		return errors.New(text)
	}
}
