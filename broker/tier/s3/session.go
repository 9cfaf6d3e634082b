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
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/smithy-go/encoding/httpbinding"
	"github.com/aws/smithy-go/logging"

	"millrace/internal/dial"
)

const (
	// renewBefore is how long before their expiry temporary credentials are renewed, so that none expire on the way.
	renewBefore = time.Minute
	// fallbackRegion is used if nothing names a region. Its endpoint names the region of every other bucket.
	fallbackRegion = "us-east-1"
)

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
	credentials     *credentials
	transport       *http.Transport // follows no redirect, which would need a new signature
	endpoint        string          // empty: Amazon's
	region          string
	guessed         bool // neither the configuration nor the server has named the region
	fips, dualStack bool
	skew            time.Duration // the server's clock minus this machine's
}

// currentSession returns the session, and loads it if there is none.
func (b *bucket) currentSession(ctx context.Context) (*session, error) {
	if s := b.loadedSession(); s != nil {
		return s, nil
	}
	return exclusively(ctx, b.loading, func() (s *session, err error) {
		if s = b.loadedSession(); s == nil {
			s, err = b.load(ctx)
			b.replaceSession(nil, s)
		}
		return s, err
	})
}

func (b *bucket) loadedSession() *session {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.session
}

// exclusively runs read while it holds a lock with one slot, and returns when ctx ends. The SDK reads files and looks up hosts
// without a context.
func exclusively[T any](ctx context.Context, lock chan struct{}, read func() (T, error)) (none T, _ error) {
	select {
	case lock <- struct{}{}:
		var result T
		done := make(chan error, 1)
		go func() {
			defer func() { <-lock }()
			var err error
			result, err = read()
			done <- err
		}()
		select {
		case err := <-done:
			return result, err
		case <-ctx.Done():
		}
	case <-ctx.Done():
	}
	return none, fmt.Errorf("read the AWS configuration: %w", ctx.Err())
}

// load reads the AWS configuration.
func (b *bucket) load(ctx context.Context) (*session, error) {
	// The timeout is for the providers of credentials, whose requests the SDK detaches from their context. Requests to the
	// store use only the client's transport.
	client := awshttp.NewBuildableClient().WithTimeout(b.patience.request).WithTransportOptions(configureTransport)
	c, err := config.LoadDefaultConfig(ctx, config.WithRegion(b.region), config.WithDefaultRegion(fallbackRegion),
		config.WithHTTPClient(client), config.WithLogger(logging.Nop{}),
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client }),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = max(o.ExpiryWindow, renewBefore) }))
	if _, noProfile := errors.AsType[config.SharedConfigProfileNotExistError](err); noProfile {
		if problem := filesProblem(); problem != "" {
			err = errors.New(problem)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("AWS configuration: %w", err)
	}
	if withCABundle, ok := c.HTTPClient.(*awshttp.BuildableClient); ok {
		client = withCABundle
	}
	s := &session{
		credentials: newCredentials(c.Credentials), transport: client.GetTransport(), endpoint: cmp.Or(b.endpoint, configuredEndpoint(ctx, &c)), region: c.Region,
	}
	s.fips, s.dualStack = endpointVariant(&c)
	if s.guessed = s.endpoint == "" && b.region == "" && !namesRegion(&c); s.guessed && s.credentials.ofMachine {
		s.region = cmp.Or(b.machineRegion(ctx), s.region)
	}
	return s, nil
}

// configureTransport chooses HTTP/1.1, on which a request that times out ends its connection. With HTTP/2 all requests, and
// all their repetitions, would share one connection that may be dead.
func configureTransport(t *http.Transport) {
	t.MaxIdleConnsPerHost, t.ResponseHeaderTimeout, t.DisableCompression = 32, time.Minute, true
	t.DialContext = dial.Dialer{Timeout: awshttp.DefaultDialConnectTimeout}.DialContext
	t.ForceAttemptHTTP2, t.TLSNextProto, t.Protocols = false, nil, new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	if t.TLSClientConfig != nil {
		t.TLSClientConfig.NextProtos = nil // the clone of a transport still offers what the original did
	}
}

// namesRegion reports whether a variable or the profile has a region.
func namesRegion(c *aws.Config) bool {
	return slices.ContainsFunc(c.ConfigSources, func(source any) bool {
		env, _ := source.(config.EnvConfig)
		profile, _ := source.(config.SharedConfig)
		return env.Region != "" || profile.Region != ""
	})
}

// machineRegion returns the region of this EC2 instance, or "". A private subnet may reach no other region's S3.
func machineRegion(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	c, err := config.LoadDefaultConfig(ctx, config.WithEC2IMDSRegion(), config.WithLogger(logging.Nop{}))
	if err != nil || !regionName.MatchString(c.Region) {
		return ""
	}
	return c.Region
}

// replaceSession replaces a session, unless another request has done so. After nil the next request loads one.
func (b *bucket) replaceSession(old, next *session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.session == old {
		b.session = next
	}
}

// discard makes the next call read the AWS configuration again.
func (b *bucket) discard(s *session) {
	b.replaceSession(s, nil)
	s.transport.CloseIdleConnections()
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
