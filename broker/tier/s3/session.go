package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"millrace/internal/dial"
)

const (
	// renewBefore is how long before their expiry temporary credentials are renewed, so that none expire on the way.
	renewBefore = time.Minute
	// fallbackRegion is used if nothing names a region. Its endpoint names the region of every other bucket.
	fallbackRegion = "us-east-1"
)

// session is the AWS configuration, with the URL's options and the server's corrections laid over it. It is replaced, never
// changed.
type session struct {
	credentials *credentials
	client      *awss3.Client // keeps the difference between the server's clock and this machine's
	// transport follows no redirect. The SDK's HTTP client would send records to any host, and without a new signature.
	transport *http.Transport
	region    string
	guessed   bool // neither the configuration nor the server has named the region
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
	} else if err == nil {
		err = missedProfile()
	}
	if err != nil {
		return nil, fmt.Errorf("AWS configuration: %w", err)
	}
	if withCABundle, ok := c.HTTPClient.(*awshttp.BuildableClient); ok {
		client = withCABundle
	}
	endpoint := cmp.Or(b.endpoint, configuredEndpoint(ctx, &c))
	if _, ok := parseEndpoint(endpoint); !ok && endpoint != "" {
		return nil, errors.New("the endpoint of the AWS configuration is malformed")
	}
	s := &session{credentials: newCredentials(c.Credentials), client: b.newClient(c, endpoint), transport: client.GetTransport(), region: c.Region}
	if s.guessed = endpoint == "" && b.region == "" && !namesRegion(&c); s.guessed && s.credentials.ofMachine {
		s.region = cmp.Or(b.machineRegion(ctx), s.region)
	}
	return s, nil
}

// newClient returns the SDK's client for an endpoint, or for Amazon's if that is empty.
func (b *bucket) newClient(c aws.Config, endpoint string) *awss3.Client {
	return awss3.NewFromConfig(c, func(o *awss3.Options) {
		o.Retryer, o.RetryMaxAttempts = aws.NopRetryer{}, 0
		// Other servers refuse the default checksums and their aws-chunked trailers, or store the trailers as content.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		// Without TLS the SDK would hash the body, which takes another pass over it. The signature covers Content-MD5.
		o.APIOptions = append(o.APIOptions, v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware)
		o.UsePathStyle = b.pathStyle == "true" || b.pathStyle == "" && endpoint != ""
		if endpoint != "" {
			o.BaseEndpoint = &endpoint
			// These choose among Amazon's endpoints, and the SDK refuses them beside another.
			o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateDisabled
			o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateDisabled
		}
	})
}

// configureTransport chooses HTTP/1.1, on which a request that times out ends its connection. With HTTP/2 all requests, and
// all their repetitions, would share one connection that may be dead.
func configureTransport(t *http.Transport) {
	t.MaxIdleConnsPerHost, t.ResponseHeaderTimeout, t.DisableCompression = 32, time.Minute, true
	t.DialContext = dial.Dialer{Timeout: awshttp.DefaultDialConnectTimeout}.DialContext
	t.Proxy = proxyOf
	t.ForceAttemptHTTP2, t.TLSNextProto, t.Protocols = false, nil, new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	if t.TLSClientConfig != nil {
		t.TLSClientConfig.NextProtos = nil // the clone of a transport still offers what the original did
	}
}

// proxyOf returns the proxy for a request, and refuses one that a redirect sends to another scheme, host or port. The providers of
// credentials would follow it with their tokens, and this is the only hook that the SDK's client leaves them.
func proxyOf(r *http.Request) (*url.URL, error) {
	if redirect := r.Response; redirect != nil {
		if from := redirect.Request.URL; r.URL.Scheme != from.Scheme || r.URL.Host != from.Host {
			return nil, fmt.Errorf("the broker sends no token after a redirect from %s://%s to another server", from.Scheme, from.Host)
		}
	}
	return http.ProxyFromEnvironment(r)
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
// profile, and in each the endpoint for S3 before that for all services. But the SDK counts an empty variable as set: with an
// empty AWS_ENDPOINT_URL it passes over the profile's endpoint for S3, and would send the records to Amazon.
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
