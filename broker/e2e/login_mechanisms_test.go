package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func TestClientsLogInWithEachMechanism(t *testing.T) {
	t.Parallel()
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule"
	b := testcluster.StartLogins(t, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", nil,
		"listener.name.sasl_plaintext.plain.sasl.jaas.config", module+` required username="kafka" password="x" user_listed="file" user_unset="";`)
	for name, m := range map[string]sasl.Mechanism{
		"plain": plain.Auth{User: "alice", Pass: "secret"}.AsMechanism(), "listed": plain.Auth{User: "listed", Pass: "file"}.AsMechanism(),
		"sha256": scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism(), "sha512": scram.Auth{User: "alice", Pass: "secret"}.AsSha512Mechanism(),
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.ProduceN(t, testcluster.Client(t, b, kgo.SASL(m)), "t-"+name, 0, 100)
			testcluster.ConsumeAll(t, testcluster.Client(t, b, kgo.SASL(m), kgo.ConsumeTopics("t-"+name)), 100)
		})
	}
	for name, m := range map[string]sasl.Mechanism{
		"plain": plain.Auth{User: "alice", Pass: "Secret"}.AsMechanism(), "unknown user": plain.Auth{User: "kafka", Pass: "x"}.AsMechanism(),
		"sha256": scram.Auth{User: "alice", Pass: "Secret"}.AsSha256Mechanism(), "sha512": scram.Auth{User: "bob", Pass: "secret"}.AsSha512Mechanism(),
	} {
		if err := testcluster.Client(t, b, kgo.SASL(m)).Ping(testcluster.Context(t)); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s, wrong: %v", name, err)
		}
	}
	err := testcluster.Client(t, b, kgo.SASL(oauth.Auth{Token: "x"}.AsMechanism())).Ping(testcluster.Context(t))
	if err == nil || !strings.Contains(err.Error(), "OAUTHBEARER") && !errors.Is(err, kerr.UnsupportedSaslMechanism) {
		t.Errorf("mechanism that is not offered: %v", err)
	}
}

func TestClientsLogInWithTokens(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k"}}})
	}))
	t.Cleanup(issuer.Close)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})
	trust := fmt.Sprintf("%sOAuthBearerLoginModule required ssl.truststore.certificates=%q;", "org.apache.kafka.common.security.oauthbearer.", strings.ReplaceAll(string(authority), "\n", " "))
	b := testcluster.StartLogins(t, "OAUTHBEARER", nil, "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config", trust,
		"sasl.oauthbearer.jwks.endpoint.url", issuer.URL, "sasl.oauthbearer.expected.issuer", "me", "sasl.oauthbearer.expected.audience", "kafka")
	token := func(audience string) sasl.Mechanism {
		s, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: "k"}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		now := time.Now()
		text, err := jwt.Signed(s).Claims(jwt.Claims{
			Issuer: "me", Audience: jwt.Audience{audience}, Subject: "alice", IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(time.Hour)),
		}).Serialize()
		if err != nil {
			t.Fatal(err)
		}
		return oauth.Auth{Token: text}.AsMechanism()
	}
	testcluster.ProduceN(t, testcluster.Client(t, b, kgo.SASL(token("kafka"))), "tokens", 0, 10)
	// Java's client acknowledges the refusal and then gets the error. Others close the connection.
	if err := testcluster.Client(t, b, kgo.SASL(token("web"))).Ping(testcluster.Context(t)); err == nil || failedLogins(b) == 0 {
		t.Errorf("a token for others: %v, %d failed logins", err, failedLogins(b))
	}
	failed := failedLogins(b)
	c := testcluster.Dial(t, b)
	c.Handshake("OAUTHBEARER", 1)
	_, message, err := token("web").Authenticate(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	if r := c.Authenticate(message); r.ErrorCode != 0 || string(r.SASLAuthBytes) != `{"status":"invalid_token"}` {
		t.Errorf("%+v", r)
	}
	if r := c.Authenticate([]byte{1}); r.ErrorCode != errcode.SASLAuthenticationFailed || *r.ErrorMessage != `{"status":"invalid_token"}` {
		t.Errorf("%+v", r)
	}
	c.WantClosed()
	if n := failedLogins(b) - failed; n != 1 {
		t.Errorf("one refusal was counted %d times", n)
	}
}

func TestClientsLogInOverTLS(t *testing.T) {
	t.Parallel()
	b := testcluster.StartLogins(t, "PLAIN,SCRAM-SHA-512", func(o *broker.Options) {
		o.Listeners = []config.Listener{{Name: "SASL_SSL", Host: "127.0.0.1", Protocol: config.SASLSSL}}
	}, "ssl.keystore.location", testStores+"keys.pem")
	trusting := kgo.DialTLSConfig(clientTLS(t, map[string]string{"ssl.truststore.location": testStores + "trust.pem"}))
	for _, m := range []sasl.Mechanism{plain.Auth{User: "alice", Pass: "secret"}.AsMechanism(), scram.Auth{User: "alice", Pass: "secret"}.AsSha512Mechanism()} {
		testcluster.ProduceN(t, testcluster.Client(t, b, trusting, kgo.SASL(m)), m.Name(), 0, 100)
		testcluster.ConsumeAll(t, testcluster.Client(t, b, trusting, kgo.SASL(m), kgo.ConsumeTopics(m.Name())), 100)
	}
	if err := testcluster.Client(t, b, trusting, kgo.SASL(plain.Auth{User: "alice", Pass: "guess"}.AsMechanism())).Ping(testcluster.Context(t)); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a wrong password: %v", err)
	}
}

// The log names whoever changes credentials.
func TestCertificatesNameTheirClients(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]string{
		"DEFAULT":                          `principal="User:CN=broker,O=Millrace"`,
		"RULE:^CN=([^,]+).*$/host of $1/U": `principal="User:HOST OF BROKER"`,
		"RULE:^CN=nobody$/nobody/":         "no rule of ssl.principal.mapping.rules applies to CN=broker,O=Millrace",
	} {
		logged := &testcluster.LogLines{}
		b, _ := testcluster.StartBroker(t, t.TempDir(), secured(t, testStores+"keys.pem"), logged.Collect, func(o *broker.Options) {
			o.Config = testcluster.Config(t, "ssl.keystore.location", testStores+"keys.pem", "ssl.client.auth", "required", "ssl.truststore.location", testStores+"trust.pem",
				"listener.name.ssl.ssl.principal.mapping.rules", rules)
			o.Listeners = []config.Listener{{Name: "SSL", Host: "127.0.0.1", Protocol: config.SSL}}
		})
		known := map[string]string{"ssl.truststore.location": testStores + "trust.pem", "ssl.keystore.location": testStores + "keys.pem"}
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		u.Name, u.Mechanism, u.Iterations, u.Salt, u.SaltedPassword = "alice", 1, 4096, []byte("salt"), make([]byte, 32)
		req.Upsertions = append(req.Upsertions, u)
		_, _ = req.RequestWith(testcluster.Context(t), testcluster.Direct(testcluster.Client(t, b, kgo.DialTLSConfig(clientTLS(t, known)), kgo.RequestRetries(0))))
		eventually.True(t, want, func() bool { return strings.Contains(logged.String(), want) })
	}
}

func failedLogins(b *testcluster.Broker) int {
	return must.Get(strconv.Atoi(regexp.MustCompile(`(?m)^millrace_logins_failed_total (\d+)$`).FindStringSubmatch(publicMetrics(b))[1]))
}
