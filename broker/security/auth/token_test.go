package auth

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func sign(t *testing.T, algorithm jose.SignatureAlgorithm, key any, claims map[string]any) string {
	t.Helper()
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: jose.JSONWebKey{Key: key, KeyID: "k1"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(s).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestTokens(t *testing.T) {
	key := newKey(t)
	rules := TokenRules{
		Issuer: "https://issuer", Audiences: []string{"kafka", "other"}, SubjectClaim: "sub", Reserved: []string{"admin"}, Skew: 30 * time.Second, Now: at(0),
		Keys: func(_ context.Context, id string) ([]jose.JSONWebKey, error) {
			return []jose.JSONWebKey{{Key: key.Public(), KeyID: id}}, nil
		},
	}
	good := map[string]any{"iss": "https://issuer", "aud": "kafka", "sub": "alice", "iat": epoch.Unix() - 60, "exp": epoch.Unix() + 60}
	with := func(name string, value any) map[string]any {
		c := maps.Clone(good)
		if c[name] = value; value == nil {
			delete(c, name)
		}
		return c
	}
	name, expires, err := rules.Verify(t.Context(), sign(t, jose.ES256, key, good))
	if err != nil || name != "alice" || !expires.Equal(epoch.Add(time.Minute)) {
		t.Fatalf("%s, %v, %v", name, expires, err)
	}
	if _, _, err := rules.Verify(t.Context(), sign(t, jose.ES256, key, with("exp", epoch.Unix()-29))); err != nil {
		t.Errorf("a token that has ended within the clock skew: %v", err)
	}
	for what, token := range map[string]string{
		"issued by a clock that is ahead": sign(t, jose.ES256, key, with("iat", epoch.Unix()+120)),
		"an id that is a number":          sign(t, jose.ES256, key, with("jti", 7)),
		"a time with a fraction":          sign(t, jose.ES256, key, with("exp", float64(epoch.Unix())+60.5)),
		"an end in the far future":        sign(t, jose.ES256, key, with("exp", 1e30)),
		"several audiences":               sign(t, jose.ES256, key, with("aud", []string{"web", "other"})),
		"a padded signature":              sign(t, jose.ES256, key, good) + "==",
	} {
		if name, _, err := rules.Verify(t.Context(), token); err != nil || name != "alice" {
			t.Errorf("%s: %q, %v", what, name, err)
		}
	}
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(sign(t, jose.ES256, key, good), ".")[1] + "."
	for what, token := range map[string]string{
		"other issuer":     sign(t, jose.ES256, key, with("iss", "https://other")),
		"no issuer":        sign(t, jose.ES256, key, with("iss", nil)),
		"other audience":   sign(t, jose.ES256, key, with("aud", []string{"web"})),
		"no audience":      sign(t, jose.ES256, key, with("aud", nil)),
		"no name":          sign(t, jose.ES256, key, with("sub", " ")),
		"name of a number": sign(t, jose.ES256, key, with("sub", 7)),
		"no end":           sign(t, jose.ES256, key, with("exp", nil)),
		"no beginning":     sign(t, jose.ES256, key, with("iat", nil)),
		"expired":          sign(t, jose.ES256, key, with("exp", epoch.Unix()-31)),
		"not yet valid":    sign(t, jose.ES256, key, with("nbf", epoch.Unix()+31)),
		"a start in words": sign(t, jose.ES256, key, with("nbf", "soon")),
		"a reserved name":  sign(t, jose.ES256, key, with("sub", " admin ")),
		"another's key":    sign(t, jose.ES256, newKey(t), good),
		"a shared secret":  sign(t, jose.HS256, []byte("0123456789abcdef0123456789abcdef"), good),
		"unsigned":         unsigned,
		"no token":         "abc",
		"a changed token":  strings.Replace(sign(t, jose.ES256, key, good), ".", ".e30", 1),
	} {
		if name, _, err := rules.Verify(t.Context(), token); err == nil {
			t.Errorf("%s: taken for %s", what, name)
		}
	}
	if _, _, err := rules.Verify(t.Context(), sign(t, jose.ES256, newKey(t), good)); err == nil || !strings.Contains(err.Error(), "no key of the issuer fits") {
		t.Errorf("another's key: %v", err)
	}
	if _, _, err := rules.Verify(t.Context(), strings.Repeat("e", maxTokenHeader+1)+".."); err == nil || !strings.Contains(err.Error(), "more than 65536 bytes") {
		t.Errorf("a long header: %v", err)
	}
	for want, claims := range map[string]map[string]any{
		`audience ["web"]: sasl.oauthbearer.expected.audience is kafka,other`:        with("aud", []string{"web"}),
		`issuer "https://other": sasl.oauthbearer.expected.issuer is https://issuer`: with("iss", "https://other"),
		"the token expired at " + epoch.Add(-time.Minute).UTC().Format(time.RFC3339): with("exp", epoch.Unix()-60),
	} {
		if _, _, err := rules.Verify(t.Context(), sign(t, jose.ES256, key, claims)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %s", err, want)
		}
	}
}
