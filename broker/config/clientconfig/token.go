package clientconfig

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"millrace/broker/security/auth"
	"millrace/broker/security/certs"
	"millrace/internal/dial"
	"millrace/internal/textfile"
)

// Kafka's settings of OAUTHBEARER. Older clients have the last three in sasl.jaas.config, without the part before the last words.
const (
	tokenEndpoint       = "sasl.oauthbearer.token.endpoint.url"
	urlencodeSetting    = "sasl.oauthbearer.header.urlencode"
	clientIDSetting     = "sasl.oauthbearer.client.credentials.client.id"
	clientSecretSetting = "sasl.oauthbearer.client.credentials.client.secret"
	scopeSetting        = "sasl.oauthbearer.scope"
)

const (
	tokenTimeout = 10 * time.Second
	// tokenReuse is how long an issuer's token serves further connections, unless that is more than half of its life.
	tokenReuse = time.Minute
)

// tokenSource gets the tokens of OAUTHBEARER: out of a file, which another program renews, or for an id and a secret (the client credentials
// grant of OAuth).
type tokenSource struct {
	endpoint          *url.URL
	id, secret, scope string            // id and secret as the header has them
	extensions        map[string]string // of SASL, such as logicalCluster
	client            *http.Client

	mu         sync.Mutex // guards the rest; not held during a request
	last       string
	reuseUntil time.Time
}

// useToken makes the client authenticate with OAUTHBEARER.
func (s *Settings) useToken(values map[string]string, module auth.LoginModule) error {
	source, err := newTokenSource(values, module.Options)
	if err == nil {
		s.SASL = oauth.Oauth(source.credentials)
	}
	return err
}

func newTokenSource(values, options map[string]string) (*tokenSource, error) {
	endpoint, err := url.Parse(values[tokenEndpoint])
	if err != nil || endpoint.Scheme != "file" && endpoint.Scheme != "https" && endpoint.Scheme != "http" {
		return nil, fmt.Errorf("%s is missing or wrong: write file:///PATH of a token, or the https URL of the token endpoint", tokenEndpoint)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext = dial.Dialer{Timeout: tokenTimeout}.DialContext
	transport.DisableKeepAlives = true // with HTTP/2 a dead connection would be used again after every timeout
	if transport.TLSClientConfig, err = issuerTLS(values, options); err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	s := &tokenSource{
		client: &http.Client{Transport: transport, CheckRedirect: checkRedirect}, endpoint: endpoint,
		scope: strings.TrimSpace(cmp.Or(values[scopeSetting], options["scope"])), extensions: map[string]string{},
	}
	urlencode := strings.ToLower(cmp.Or(strings.TrimSpace(values[urlencodeSetting]), "false"))
	if urlencode != "true" && urlencode != "false" {
		return nil, fmt.Errorf("%s: write true or false", urlencodeSetting)
	}
	s.id, s.secret = clientCredentials(values, options)
	if decoded, err := url.QueryUnescape(s.scope); err == nil && !encodesHeader(values) { // Kafka then sends the scope as it is written
		s.scope = decoded
	}
	for option, value := range options {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			s.extensions[name] = value
		}
	}
	if endpoint.Scheme != "file" && (s.id == "" || s.secret == "") {
		return nil, fmt.Errorf("%s needs %s and %s", tokenEndpoint, clientIDSetting, clientSecretSetting)
	}
	return s, nil
}

func encodesHeader(values map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(values[urlencodeSetting]), "true")
}

// clientCredentials returns the id and the secret for the header. RFC 6749 asks for URL encoding, but many issuers do not decode it.
// So, as in Kafka, it is off by default.
func clientCredentials(values, options map[string]string) (id, secret string) {
	id = strings.TrimSpace(cmp.Or(values[clientIDSetting], options["clientId"]))
	secret = strings.TrimSpace(cmp.Or(values[clientSecretSetting], options["clientSecret"]))
	if encodesHeader(values) {
		return url.QueryEscape(id), url.QueryEscape(secret)
	}
	return id, secret
}

// issuerTLS returns the TLS configuration that the options of the login module describe. A login has the content of their stores.
func issuerTLS(values, options map[string]string) (*tls.Config, error) {
	trust, keys := values[issuerTrustContent], values[issuerKeysContent]
	if trust == "" && keys == "" {
		return certs.ClientOf(options)
	}
	o, err := certs.FromSettings(func(setting string) (string, bool) { text, given := options[setting]; return text, given })
	if err != nil {
		return nil, err
	}
	store, err := openContent(o, trust, keys)
	if err != nil {
		return nil, err
	}
	return store.Client(""), nil
}

// credentials returns what a connection presents. It marks the failures, so that Explain does not blame the broker.
func (s *tokenSource) credentials(ctx context.Context) (oauth.Auth, error) {
	a, err := s.token(ctx)
	if err != nil {
		return a, &CredentialsError{err}
	}
	a.Extensions = s.extensions
	return a, nil
}

func (s *tokenSource) token(ctx context.Context) (oauth.Auth, error) {
	if s.endpoint.Scheme == "file" {
		content, err := os.ReadFile(s.endpoint.Path)
		token := strings.TrimSpace(textfile.Decode(content))
		if err := textfile.Check(token); err != nil {
			return oauth.Auth{}, fmt.Errorf("%s: %w", s.endpoint.Path, err)
		}
		return oauth.Auth{Token: token}, err
	}
	s.mu.Lock()
	last, until := s.last, s.reuseUntil
	s.mu.Unlock()
	if time.Now().Before(until) {
		return oauth.Auth{Token: last}, nil
	}
	return s.request(ctx)
}

// request asks the issuer for a token, and remembers it.
func (s *tokenSource) request(ctx context.Context) (oauth.Auth, error) {
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: s.endpoint}) // the request reports the error
	dial.System.Await(ctx, cmp.Or(proxy, s.endpoint).Hostname())
	began := time.Now()
	token, life, err := s.ask(ctx)
	if err != nil {
		return oauth.Auth{}, fmt.Errorf("token: %s: %w", s.endpoint.Host, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.reuseUntil = token, began.Add(min(life/2, tokenReuse)) // a token of unknown life is used once
	return oauth.Auth{Token: token}, nil
}
