package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/encoding/httpbinding"
	"github.com/aws/smithy-go/logging"
)

// renewBefore is how long before their expiry temporary credentials are renewed, so that none expire on the way.
const renewBefore = time.Minute

// hostLabel matches the buckets that Amazon's host names and certificates can have: none with dots, capitals or underscores.
var hostLabel = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$`)

// domains has the domains of the regions outside amazonaws.com, by the beginning of their names.
var domains = map[string]string{
	"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu", "us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov",
	"eu-isoe-": "cloud.adc-e.uk", "us-isof-": "csp.hci.ic.gov",
}

// session is the AWS configuration, with the URL's options and the server's corrections laid over it. It is replaced, never
// changed.
type session struct {
	credentials     aws.CredentialsProvider
	transport       *http.Transport // follows no redirect, which would need a new signature
	endpoint        string          // empty: Amazon's
	region          string
	fips, dualStack bool
	skew            time.Duration // the server's clock minus this machine's
}

// currentSession returns the session, and loads it if there is none.
func (b *bucket) currentSession(ctx context.Context) (*session, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.session != nil {
		return b.session, nil
	}
	client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConnsPerHost, t.ResponseHeaderTimeout, t.DisableCompression = 32, time.Minute, true
	})
	c, err := config.LoadDefaultConfig(ctx, config.WithRegion(b.region), config.WithDefaultRegion("us-east-1"),
		config.WithHTTPClient(client), config.WithLogger(logging.Nop{}),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = max(o.ExpiryWindow, renewBefore) }))
	if err != nil {
		return nil, fmt.Errorf("AWS configuration: %w", err)
	}
	if withCABundle, ok := c.HTTPClient.(*awshttp.BuildableClient); ok {
		client = withCABundle
	}
	b.session = &session{
		credentials: c.Credentials, transport: client.GetTransport(), endpoint: cmp.Or(b.endpoint, configuredEndpoint(ctx, &c)), region: c.Region,
	}
	b.session.fips, b.session.dualStack = endpointVariant(&c)
	return b.session, nil
}

// replaceSession replaces a session, unless another request has done so. After nil the next request loads one.
func (b *bucket) replaceSession(old, next *session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.session == old {
		b.session = next
	}
}

// configuredEndpoint returns the endpoint that the AWS configuration has for S3. As in the SDK, variables come before the
// profile, and in each the endpoint for S3 before that for all services.
func configuredEndpoint(ctx context.Context, c *aws.Config) string {
	if ignored, _, _ := config.GetIgnoreConfiguredEndpoints(ctx, c.ConfigSources); ignored {
		return ""
	}
	var ofProfile string
	for _, source := range c.ConfigSources {
		if profile, ok := source.(config.SharedConfig); ok {
			ofProfile, _, _ = profile.GetServiceBaseEndpoint(ctx, "S3")
		}
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), ofProfile, aws.ToString(c.BaseEndpoint))
}

// endpointVariant returns which kind of Amazon's endpoints the configuration asks for. Variables come before the profile.
func endpointVariant(c *aws.Config) (fips, dualStack bool) {
	var f aws.FIPSEndpointState
	var d aws.DualStackEndpointState
	for _, source := range c.ConfigSources {
		switch s := source.(type) {
		case config.EnvConfig:
			f, d = cmp.Or(f, s.UseFIPSEndpoint), cmp.Or(d, s.UseDualStackEndpoint)
		case config.SharedConfig:
			f, d = cmp.Or(f, s.UseFIPSEndpoint), cmp.Or(d, s.UseDualStackEndpoint)
		}
	}
	return f == aws.FIPSEndpointStateEnabled, d == aws.DualStackEndpointStateEnabled
}

// amazon returns Amazon's endpoint for the session's region.
func (s *session) amazon() string {
	service, domain := "s3", "amazonaws.com"
	if s.fips {
		service += "-fips"
	}
	if s.dualStack {
		service += ".dualstack"
	}
	for beginning, other := range domains {
		if strings.HasPrefix(s.region, beginning) {
			domain = other
		}
	}
	return "https://" + service + "." + s.region + "." + domain
}

// address returns the URL of a key.
func (b *bucket) address(s *session, key string) (*url.URL, error) {
	inPath := b.pathStyle == "true" || b.pathStyle == "" && (s.endpoint != "" || !hostLabel.MatchString(b.name))
	u, err := url.Parse(strings.TrimSuffix(cmp.Or(s.endpoint, s.amazon()), "/"))
	if err != nil || u.Host == "" {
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
