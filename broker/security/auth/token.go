package auth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// ErrNoKeys means that a token cannot be checked now, because the issuer's keys could not be read. The token may be
// valid, so the client must not be told that it is invalid: clients of Kafka take that as final.
var ErrNoKeys = errors.New("the keys of the token issuer could not be read")

// maxTokenHeader limits the encoded header of a token, which is parsed before its signature is checked.
const maxTokenHeader = 64 << 10

// tokenAlgorithms has the signature algorithms that are accepted. All are asymmetric: tokens signed with a shared secret,
// or not at all, could be forged.
var tokenAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// TokenRules has the requirements for tokens of OAUTHBEARER.
type TokenRules struct {
	Issuer       string
	Audiences    []string // the token must have one of them
	SubjectClaim string   // claim with the client's name
	Reserved     []string // names that no token may have
	Skew         time.Duration
	Now          func() time.Time
	// Keys returns the issuer's public keys with an id, or all if the id is empty. It may block.
	Keys func(ctx context.Context, id string) ([]jose.JSONWebKey, error)
}

// Verify checks a token. It is a TokenVerifier. Like Kafka it ignores the claims that it does not need, whatever their
// type, and does not compare iat with the clock.
func (r *TokenRules) Verify(ctx context.Context, token string) (name string, expires time.Time, err error) {
	c, err := r.read(ctx, token)
	if err != nil {
		return "", time.Time{}, err
	}
	if expires, err = r.checkTimes(c); err != nil {
		return "", time.Time{}, err
	}
	if issuer, _ := c["iss"].(string); issuer != r.Issuer {
		return "", time.Time{}, fmt.Errorf("the token is from the issuer %.200q: sasl.oauthbearer.expected.issuer is %s", issuer, r.Issuer)
	}
	if audiences := c.texts("aud"); !slices.ContainsFunc(audiences, func(a string) bool { return slices.Contains(r.Audiences, a) }) {
		return "", time.Time{}, fmt.Errorf("the token is for the audience %.200q: sasl.oauthbearer.expected.audience is %s", audiences, strings.Join(r.Audiences, ","))
	}
	name, _ = c[r.SubjectClaim].(string)
	switch name = strings.TrimSpace(name); {
	case name == "":
		return "", time.Time{}, fmt.Errorf("the token has no text in the claim %s (sasl.oauthbearer.sub.claim.name)", r.SubjectClaim)
	case slices.Contains(r.Reserved, name):
		return "", time.Time{}, &LoginError{name, errReservedName}
	}
	return name, expires, nil
}

var errReservedName = errors.New("the token has a name in millrace.oauthbearer.reserved.names, where --secure puts its super user unless the configuration has super.users")

// checkTimes returns when a token expires, or an error if it is not valid now.
func (r *TokenRules) checkTimes(c claims) (time.Time, error) {
	expires, hasEnd := c.time("exp")
	_, hasIssue := c.time("iat")
	begins, hasBegin := c.time("nbf")
	switch now := r.Now(); {
	case !hasEnd || !hasIssue:
		return time.Time{}, errors.New("the token needs numbers in the claims exp and iat")
	case !hasBegin && c["nbf"] != nil:
		return time.Time{}, errors.New("the claim nbf of the token is not a number")
	case now.Add(-r.Skew).After(expires):
		return time.Time{}, fmt.Errorf("the token expired at %s", expires.UTC().Format(time.RFC3339))
	case hasBegin && now.Add(r.Skew).Before(begins):
		return time.Time{}, fmt.Errorf("the token is not valid before %s: compare the clocks, or raise sasl.oauthbearer.clock.skew.seconds", begins.UTC().Format(time.RFC3339))
	}
	return expires, nil
}

// read checks the signature and returns the claims.
func (r *TokenRules) read(ctx context.Context, token string) (claims, error) {
	if strings.IndexByte(token, '.') > maxTokenHeader {
		return nil, fmt.Errorf("the header of the token has more than %d bytes", maxTokenHeader)
	}
	signed, err := jwt.ParseSigned(strings.TrimRight(token, "="), tokenAlgorithms) // Kafka accepts a padded signature
	if err != nil {
		return nil, fmt.Errorf("the token is not a JWT with a supported signature: %.300s", err.Error())
	}
	id := signed.Headers[0].KeyID
	keys, err := r.Keys(ctx, id)
	if err != nil {
		return nil, err
	}
	for i := range keys {
		var c claims
		switch err := signed.Claims(&keys[i], &c); {
		case err == nil:
			return c, nil
		case !errors.Is(err, jose.ErrCryptoFailure):
			return nil, fmt.Errorf("the token cannot be read: %.300s", err.Error())
		}
	}
	return nil, fmt.Errorf("no key of the issuer fits the signature of the token (key id %.100q)", id)
}

// claims has the claims of a token whose signature is valid.
type claims map[string]any

// time returns a claim that has seconds since 1970. ok is false if it is missing or not a number.
func (c claims) time(name string) (_ time.Time, ok bool) {
	const latest = 1 << 40 // keeps the conversion and the arithmetic of time.Time from overflowing
	seconds, ok := c[name].(float64)
	return time.Unix(int64(min(max(seconds, 0), latest)), 0), ok
}

// texts returns a claim that is a text or a list of texts.
func (c claims) texts(name string) (all []string) {
	list, ok := c[name].([]any)
	if !ok {
		list = []any{c[name]}
	}
	for _, e := range list {
		if text, ok := e.(string); ok {
			all = append(all, text)
		}
	}
	return all
}
