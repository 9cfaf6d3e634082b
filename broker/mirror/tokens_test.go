package mirror_test

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/config/clientconfig"
	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

var issuerKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func tokenUntil(end time.Time) string {
	signer := must.Get(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: issuerKey}, nil))
	claims := map[string]any{"iss": "me", "aud": "kafka", "sub": "mirror", "iat": time.Now().Unix(), "exp": end.Unix()}
	return must.Get(jwt.Signed(signer).Claims(claims).Serialize())
}

// newTokenRig starts a source that demands tokens and ends each session with its token. It returns a client of the source too.
func newTokenRig(t *testing.T) (*mirrorRig, *kgo.Client) {
	keys := filepath.Join(t.TempDir(), "keys.json")
	must.OK(t, os.WriteFile(keys, must.Get(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: issuerKey.Public()}}})), 0o600))
	r := newMirrorRig(t, func(o *broker.Options) { o.Listeners = testcluster.LoginListener }, testcluster.With(t,
		"sasl.enabled.mechanisms", "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url", "file:"+keys, "sasl.oauthbearer.expected.issuer", "me",
		"sasl.oauthbearer.expected.audience", "kafka", "sasl.oauthbearer.clock.skew.seconds", "0", "connections.max.reauth.ms", "3600000"))
	eventually.True(t, "the issuer's keys", r.source.Ready)
	return r, testcluster.Client(t, r.source, kgo.SASL(oauth.Auth{Token: tokenUntil(time.Now().Add(time.Hour))}.AsMechanism()))
}

func tokenLogin(endpoint string) []byte {
	return must.Get(must.Get(clientconfig.New(map[string]string{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": endpoint,
		"sasl.jaas.config": `a.B required clientId="mirror" clientSecret="horse";`,
	})).Login())
}

func TestMirrorOutlivesItsTokensAndAnOutageOfTheirIssuer(t *testing.T) {
	t.Parallel()
	r, src := newTokenRig(t)
	var down atomic.Bool
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, `{"access_token": %q, "expires_in": 2}`, tokenUntil(time.Now().Add(3*time.Second)))
	}))
	t.Cleanup(issuer.Close)
	r.here, _ = testcluster.StartBroker(t, t.TempDir(), r.options)
	testcluster.ProduceN(t, src, "t", 0, 10)
	eventually.NoError(t, "a start within the life of a token", func() error {
		_, err := r.try(mirrorapi.Request{Start: &mirrorapi.Start{From: []string{r.source.Addr().String()}, Login: tokenLogin(issuer.URL), Forward: new(true)}})
		return err
	})
	r.awaitEqual("t", 0)
	down.Store(true)
	r.awaitProblem("gets no credentials for the source: token: ")
	testcluster.ProduceN(t, src, "t", 10, 10)
	down.Store(false)
	r.awaitEqual("t", 0)
	testcluster.ProduceN(t, testcluster.Client(t, r.here, quickProducer...), "t", 20, 10)
	r.awaitEqual("t", 0)
}

func TestMirrorReadsOnlyTheTokenFileThatItsBrokerAllows(t *testing.T) {
	r, src := newTokenRig(t)
	allowed, other := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "token")
	for _, file := range []string{allowed, other} {
		must.OK(t, os.WriteFile(file, []byte(tokenUntil(time.Now().Add(time.Hour))), 0o600))
	}
	r.here, _ = testcluster.StartBroker(t, t.TempDir(), r.options, testcluster.With(t, "millrace.mirror.token.files", allowed))
	testcluster.ProduceN(t, src, "t", 0, 10)
	_, err := r.try(mirrorapi.Request{Start: &mirrorapi.Start{From: []string{r.source.Addr().String()}, Login: tokenLogin("file://" + other)}})
	if err == nil || !strings.Contains(err.Error(), "millrace.mirror.token.files") {
		t.Errorf("a file that is not allowed: %v", err)
	}
	r.start(mirrorapi.Start{Login: tokenLogin("file://" + allowed)})
	r.awaitEqual("t", 0)
}
