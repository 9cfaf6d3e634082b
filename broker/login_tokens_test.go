package broker_test

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/broker"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fileIssuer signs tokens, and publishes its key in a file.
type fileIssuer struct {
	t    *testing.T
	file string
	key  ed25519.PrivateKey
}

func newFileIssuer(t *testing.T) *fileIssuer {
	return &fileIssuer{t, filepath.Join(t.TempDir(), "keys.json"), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
}

func (i *fileIssuer) publish() {
	i.t.Helper()
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.key.Public()}}})
	if err == nil {
		err = os.WriteFile(i.file, text, 0o600)
	}
	if err != nil {
		i.t.Fatal(err)
	}
}

// start runs a broker that accepts the issuer's tokens.
func (i *fileIssuer) start(logged *testcluster.LogLines, settings ...string) *testcluster.Broker {
	return testcluster.StartLogins(i.t, "OAUTHBEARER,PLAIN", logged.Collect, append(settings,
		"sasl.oauthbearer.jwks.endpoint.url", "file:"+i.file, "sasl.oauthbearer.expected.issuer", "me", "sasl.oauthbearer.expected.audience", "kafka")...)
}

// message returns the SASL message with a token for a name, whose claim of groups has a size.
func (i *fileIssuer) message(name string, groups int) []byte {
	i.t.Helper()
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: i.key}, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	now := time.Now().Unix()
	token, err := jwt.Signed(s).Claims(map[string]any{"iss": "me", "aud": "kafka", "sub": name, "iat": now, "exp": now + 3600, "groups": strings.Repeat("g", groups)}).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return []byte("n,,\x01auth=Bearer " + token + "\x01\x01")
}

// tokenAnswer returns the broker's answer to a token, which is empty if it is valid.
func tokenAnswer(t *testing.T, b *testcluster.Broker, message []byte) string {
	t.Helper()
	c := testcluster.Dial(t, b)
	c.Handshake("OAUTHBEARER", 1)
	r := c.Authenticate(message)
	if r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	return string(r.SASLAuthBytes)
}

// wantNoAnswer checks that the broker closes the connection after a SASL message.
func wantNoAnswer(t *testing.T, b *testcluster.Broker, mechanism string, message []byte) {
	t.Helper()
	c := testcluster.Dial(t, b)
	c.Handshake(mechanism, 1)
	_, _ = c.Write(testcluster.Framed(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}, 1)) // the broker may close first
	if answer, err := io.ReadAll(c); len(answer) > 0 || err != nil && !errors.Is(err, syscall.ECONNRESET) {  // a reset means unread bytes
		t.Errorf("the connection is not closed: %q, %v", answer, err)
	}
}

func TestABrokerWithoutTheIssuersKeysIsNotReadyAndCallsNoTokenInvalid(t *testing.T) {
	t.Parallel()
	i := newFileIssuer(t)
	b := i.start(&testcluster.LogLines{})
	wantNoAnswer(t, b, "OAUTHBEARER", i.message("alice", 0))
	if reason := b.LoginsNotReady(); !strings.Contains(reason, "the keys of the token issuer could not be read") || !strings.Contains(reason, "no such file") {
		t.Errorf("not ready: %q", reason)
	}
	if reason := b.NotReady(); !strings.Contains(reason, "token issuer") || strings.Contains(reason, "file:") {
		t.Errorf("the public reason must name the cause without the URL: %q", reason)
	}
	i.publish()
	eventually.True(t, "readiness", b.Ready)
	if answer := tokenAnswer(t, b, i.message("alice", 0)); answer != "" {
		t.Error(answer)
	}
}

func TestTokensCannotHaveReservedNames(t *testing.T) {
	t.Parallel()
	i, logged := newFileIssuer(t), &testcluster.LogLines{}
	i.publish()
	b := i.start(logged, "millrace.oauthbearer.reserved.names", "admin")
	if answer := tokenAnswer(t, b, i.message("admin", 0)); !strings.Contains(answer, "invalid_token") || !strings.Contains(logged.String(), "reserved.names") {
		t.Errorf("answer %q, log:\n%s", answer, logged)
	}
}

func TestTokensMayBeAsLargeAsInKafka(t *testing.T) {
	t.Parallel()
	i, logged := newFileIssuer(t), &testcluster.LogLines{}
	i.publish()
	b := i.start(logged)
	large := i.message("alice", 380_000) // 507 kB in base64
	if answer := tokenAnswer(t, b, large); answer != "" || b.LargeTokens().Load() != 0 {
		t.Errorf("answer %q, %d large tokens in progress", answer, b.LargeTokens().Load())
	}
	wantNoAnswer(t, b, "OAUTHBEARER", i.message("alice", 400_000))
	wantNoAnswer(t, b, "PLAIN", large)
	b.LargeTokens().Store(broker.MaxLargeTokens)
	wantNoAnswer(t, b, "OAUTHBEARER", large)
	if answer := tokenAnswer(t, b, i.message("alice", 0)); answer != "" {
		t.Errorf("a small token among many large ones: %s", answer)
	}
	for _, want := range []string{"its token is larger than sasl.server.max.receive.size", "64 KiB that are allowed before authentication", "more than 64 tokens"} {
		eventually.True(t, want, func() bool { return strings.Contains(logged.String(), want) })
	}
}
