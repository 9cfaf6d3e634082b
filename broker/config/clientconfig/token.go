package clientconfig

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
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
	clientIDSetting     = "sasl.oauthbearer.client.credentials.client.id"
	clientSecretSetting = "sasl.oauthbearer.client.credentials.client.secret"
	scopeSetting        = "sasl.oauthbearer.scope"
)

const (
	tokenTimeout  = 10 * time.Second
	tokenBytesMax = 1 << 20
	// tokenReuse is how long an issuer's token serves further connections, unless that is more than half of its life.
	tokenReuse = time.Minute
)

// tokenSource gets the tokens of OAUTHBEARER: out of a file, which another program renews, or for an id and a secret (the client credentials
// grant of OAuth).
type tokenSource struct {
	endpoint          *url.URL
	id, secret, scope string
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
		client: &http.Client{Transport: transport}, endpoint: endpoint, id: cmp.Or(values[clientIDSetting], options["clientId"]), secret: cmp.Or(values[clientSecretSetting], options["clientSecret"]),
		scope: cmp.Or(values[scopeSetting], options["scope"]), extensions: map[string]string{},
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
	form := url.Values{"grant_type": {"client_credentials"}}
	if s.scope != "" {
		form.Set("scope", s.scope)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.endpoint.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return oauth.Auth{}, err
	}
	req.SetBasicAuth(s.id, s.secret)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	proxy, _ := http.ProxyFromEnvironment(req) // Do reports the error
	dial.System.Await(ctx, cmp.Or(proxy, req.URL).Hostname())
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	resp, err := s.client.Do(req.WithContext(ctx))
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // without the URL, whose query may have the secret
	}
	if err != nil {
		return oauth.Auth{}, fmt.Errorf("token: %s: %w", s.endpoint.Host, err)
	}
	defer func() { _ = resp.Body.Close() }() // what matters was read
	text, err := io.ReadAll(io.LimitReader(resp.Body, tokenBytesMax))
	if err != nil {
		return oauth.Auth{}, fmt.Errorf("token: %w", err)
	}
	var answer struct {
		Token       string `json:"access_token"`
		Life        any    `json:"expires_in"` // seconds; some issuers write a string
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	err = json.Unmarshal(text, &answer)
	if resp.StatusCode != http.StatusOK {
		// Only the fields of RFC 6749, section 5.2, are shown: error pages may repeat the request with its credentials.
		reason := strings.ReplaceAll(strings.TrimSpace(answer.Error+" "+answer.Description), s.secret, "[hidden]")
		return oauth.Auth{}, errors.New(strings.TrimSuffix(fmt.Sprintf("token: %s responds with %s: %.200s", s.endpoint.Host, resp.Status, reason), ": "))
	}
	if err != nil || answer.Token == "" {
		return oauth.Auth{}, errors.New("token: the response of " + s.endpoint.Host + " has no access_token")
	}
	seconds, _ := strconv.ParseFloat(fmt.Sprint(answer.Life), 64) // a token of unknown life is used once
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.reuseUntil = answer.Token, began.Add(time.Duration(min(max(seconds/2, 0), tokenReuse.Seconds())*float64(time.Second)))
	return oauth.Auth{Token: answer.Token}, nil
}
