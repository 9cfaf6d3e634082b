package clientconfig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	issuerResponseMax = 1 << 20
	redirectsMax      = 10
)

// issuerResponse has the fields of RFC 6749, sections 5.1 and 5.2. Kafka's clients take a response for JSON whatever its content type
// is, and need only a token of it. So no other field can make it invalid.
type issuerResponse struct {
	AccessToken string `json:"access_token"`
	IDToken     string `json:"id_token"`
	ExpiresIn   any    `json:"expires_in"`
	Error       string `json:"error"`
	Description string `json:"error_description"`
}

// life returns how long the token is valid, or 0 if that is unknown. Issuers write the seconds as a number of any form, or as a string.
func (r *issuerResponse) life() time.Duration {
	seconds, err := strconv.ParseFloat(fmt.Sprint(r.ExpiresIn), 64)
	if err != nil || !(seconds > 0) {
		return 0
	}
	return time.Duration(min(seconds, math.MaxInt32)) * time.Second
}

// ask gets a token from the issuer, by the client credentials grant.
func (s *tokenSource) ask(ctx context.Context) (token string, life time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	resp, err := s.post(ctx)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return "", 0, failed.Err // without the URL, whose query may have the secret
	} else if err != nil {
		return "", 0, err
	}
	defer func() { _ = resp.Body.Close() }() // everything needed was read
	body, err := io.ReadAll(io.LimitReader(resp.Body, issuerResponseMax))
	if err != nil {
		return "", 0, err
	}
	var r issuerResponse
	_ = json.Unmarshal(body, &r) // a field of another type stays empty, and an error page has none
	token = cmp.Or(strings.TrimSpace(r.AccessToken), strings.TrimSpace(r.IDToken))
	accepted := resp.StatusCode/100 == 2
	if accepted && token != "" {
		return token, r.life(), nil
	}
	// Only these two fields are shown: error pages may repeat the request with its credentials.
	reason := s.hideSecret(strings.TrimSpace(r.Error + " " + r.Description))
	if accepted && reason == "" {
		reason = "the response is no JSON object with an access_token"
	}
	return "", 0, errors.New(strings.TrimSuffix(fmt.Sprintf("the issuer responds with %s: %.200s", resp.Status, reason), ": "))
}

func (s *tokenSource) post(ctx context.Context) (*http.Response, error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	if s.scope != "" {
		form.Set("scope", strings.Join(strings.Fields(s.scope), " "))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.endpoint.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	req.SetBasicAuth(s.id, s.secret)
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return s.client.Do(req)
}

// hideSecret replaces the secret in a text, as it was sent and as an issuer may have decoded it.
func (s *tokenSource) hideSecret(text string) string {
	decoded, _ := url.QueryUnescape(s.secret) // empty if that is impossible
	return strings.NewReplacer(s.secret, "[hidden]", cmp.Or(decoded, s.secret), "[hidden]").Replace(text)
}

// checkRedirect keeps the secret with the host that the settings name, and within TLS. Package http would also send it to subdomains,
// and over plain HTTP.
func checkRedirect(next *http.Request, via []*http.Request) error {
	from, to := via[len(via)-1].URL, next.URL
	switch {
	case !strings.EqualFold(to.Hostname(), from.Hostname()), from.Scheme == "https" && to.Scheme != "https":
		return fmt.Errorf("the issuer redirects to %.200q, but the secret is sent neither to another host nor from https to http: correct %s",
			to.Scheme+"://"+to.Host+to.Path, tokenEndpoint)
	case len(via) > redirectsMax:
		return fmt.Errorf("the issuer redirects more than %d times", redirectsMax)
	}
	return nil
}
