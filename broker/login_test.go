package broker

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker/adminapi"
	"millrace/broker/auth"
	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// loginListener is a listener where clients log in without TLS.
var loginListener = []config.Listener{{Name: "SASL_PLAINTEXT", Host: "127.0.0.1", Protocol: config.SASLPlaintext}}

// startLogins runs a broker with such a listener and the user alice, whose password is "secret".
func startLogins(t testing.TB, mechanisms string, mod func(*Options), settings ...string) *Broker {
	t.Helper()
	b, _ := startBroker(t, t.TempDir(), func(o *Options) {
		o.Listeners = loginListener
		o.Config = testConfig(t, append(settings, "sasl.enabled.mechanisms", mechanisms, "connection.failed.authentication.delay.ms", "1")...)
		if mod != nil {
			mod(o)
		}
	})
	if b.meta.Image().Level < raft.SecurityLevel {
		if err := b.view.Propose(testContext(t), raft.FinalizeLevel{Level: raft.SecurityLevel}); err != nil {
			t.Fatal(err)
		}
	}
	setPassword(t, b, "alice", "secret")
	return b
}

func setPassword(t testing.TB, b *Broker, name, password string) {
	t.Helper()
	change := raft.UserChange{Name: name}
	for _, m := range auth.Scrams {
		s, err := auth.Salt(m, password, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		change.Set = append(change.Set, adminapi.StoredCredential(s.Credential()))
	}
	alterUser(t, b, change)
}

func alterUser(t testing.TB, b *Broker, c raft.UserChange) {
	t.Helper()
	if outcomes, err := b.admin.AlterUsers(testContext(t), []raft.UserChange{c}); errors.Join(append(outcomes, err)...) != nil {
		t.Fatal(outcomes, err)
	}
}

// logLines collects what a broker logs.
type logLines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logLines) collect(o *Options) { o.Logger = slog.New(slog.NewTextHandler(l, nil)) }

// send sends a request and reads its answer.
func (c *rawConn) send(req kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(framed(req, 1)); err != nil {
		return nil, err
	}
	_, body, err := c.receive(10 * time.Second)
	if err != nil {
		return nil, err
	}
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		body = body[1:]
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(body)
}

func (c *rawConn) mustSend(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp, err := c.send(req)
	if err != nil {
		c.t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp
}

func (c *rawConn) handshake(mechanism string, version int16) *kmsg.SASLHandshakeResponse {
	c.t.Helper()
	return c.mustSend(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism}).(*kmsg.SASLHandshakeResponse)
}

func (c *rawConn) authenticate(message []byte) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	return c.mustSend(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message}).(*kmsg.SASLAuthenticateResponse)
}

// logIn logs in with PLAIN.
func (c *rawConn) logIn(name, password string) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	if r := c.handshake("PLAIN", 1); r.ErrorCode != 0 {
		c.t.Fatalf("handshake: %v", kerr.ErrorForCode(r.ErrorCode))
	}
	return c.authenticate([]byte("\x00" + name + "\x00" + password))
}

// bare exchanges messages without headers.
func (c *rawConn) bare(message []byte) ([]byte, error) {
	_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, err
	}
	answer := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(c, answer)
	return answer, err
}

func (c *rawConn) wantClosed() {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
		c.t.Errorf("the connection is not closed: % x, %v", rest, err)
	}
}

func versionsRequest(version int16, software string) *kmsg.ApiVersionsRequest {
	r := kmsg.NewPtrApiVersionsRequest()
	r.Version, r.ClientSoftwareName, r.ClientSoftwareVersion = version, software, "1"
	return r
}

func TestRequestsAroundALogin(t *testing.T) {
	b := startLogins(t, "PLAIN,SCRAM-SHA-256", nil)
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 12
	t.Run("ApiVersions again after 35 and 42, closed after a good answer", func(t *testing.T) {
		c := dialRaw(t, b)
		_, _ = c.Write(rawRequest(18, 99))
		if _, body, err := c.receive(10 * time.Second); err != nil || int16(binary.BigEndian.Uint16(body)) != errcode.UnsupportedVersion {
			t.Fatalf("% x, %v", body, err)
		}
		if r := c.mustSend(versionsRequest(3, "a b")).(*kmsg.ApiVersionsResponse); r.ErrorCode != errcode.InvalidRequest {
			t.Fatalf("code %d", r.ErrorCode)
		}
		if r := c.mustSend(versionsRequest(3, "ab")).(*kmsg.ApiVersionsResponse); r.ErrorCode != 0 || len(r.ApiKeys) < 40 {
			t.Fatalf("%+v", r)
		}
		_, _ = c.Write(framed(versionsRequest(3, "ab"), 1))
		c.wantClosed()
	})
	t.Run("unknown mechanism", func(t *testing.T) {
		c := dialRaw(t, b)
		if r := c.handshake("GSSAPI", 1); r.ErrorCode != errcode.UnsupportedSASLMechanism || !slices.Equal(r.SupportedMechanisms, []string{"PLAIN", "SCRAM-SHA-256"}) {
			t.Errorf("%+v", r)
		}
		c.wantClosed()
	})
	t.Run("other requests in the middle", func(t *testing.T) {
		c := dialRaw(t, b)
		c.handshake("PLAIN", 1)
		if r := c.mustSend(versionsRequest(3, "ab")).(*kmsg.ApiVersionsResponse); r.ErrorCode != errcode.IllegalSASLState {
			t.Errorf("code %d", r.ErrorCode)
		}
		c.wantClosed()
		c = dialRaw(t, b)
		c.handshake("PLAIN", 1)
		_, _ = c.Write(framed(metadata, 1))
		c.wantClosed() // there is no place for an error
	})
	t.Run("requests without a login", func(t *testing.T) {
		for _, req := range []kmsg.Request{metadata, &kmsg.SASLAuthenticateRequest{Version: 1}, kmsg.NewPtrFetchRequest()} {
			c := dialRaw(t, b)
			_, _ = c.Write(framed(req, 1))
			c.wantClosed()
		}
	})
	t.Run("wrong password", func(t *testing.T) {
		c := dialRaw(t, b)
		r := c.logIn("alice", "guess")
		if r.ErrorCode != errcode.SASLAuthenticationFailed || *r.ErrorMessage != "Authentication failed during authentication due to invalid credentials with SASL mechanism PLAIN" {
			t.Errorf("%+v", r)
		}
		c.wantClosed()
	})
	t.Run("SaslHandshake and SaslAuthenticate in a session without an end", func(t *testing.T) {
		c := dialRaw(t, b)
		if r := c.logIn("alice", "secret"); r.ErrorCode != 0 || r.SessionLifetimeMillis != 0 {
			t.Fatalf("%+v", r)
		}
		if r := c.handshake("PLAIN", 1); r.ErrorCode != errcode.IllegalSASLState {
			t.Errorf("%+v", r)
		}
		if r := c.authenticate(nil); r.ErrorCode != errcode.IllegalSASLState {
			t.Errorf("%+v", r)
		}
		if r := c.mustSend(metadata).(*kmsg.MetadataResponse); len(r.Brokers) != 1 {
			t.Errorf("%+v", r)
		}
	})
	t.Run("messages without headers", func(t *testing.T) {
		c := dialRaw(t, b)
		c.handshake("PLAIN", 0)
		if answer, err := c.bare([]byte("\x00alice\x00secret")); err != nil || len(answer) != 0 {
			t.Fatalf("% x, %v", answer, err)
		}
		if r := c.mustSend(metadata).(*kmsg.MetadataResponse); len(r.Brokers) != 1 {
			t.Errorf("%+v", r)
		}
		c = dialRaw(t, b)
		c.handshake("SCRAM-SHA-256", 0)
		s, message, err := scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism().Authenticate(t.Context(), "")
		for done := false; !done && err == nil; {
			var answer []byte
			if answer, err = c.bare(message); err == nil {
				done, message, err = s.Challenge(answer)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		c.mustSend(metadata)
		c = dialRaw(t, b)
		c.handshake("PLAIN", 0)
		if answer, err := c.bare([]byte("\x00alice\x00guess")); !errors.Is(err, io.EOF) {
			t.Errorf("a failure is answered: % x, %v", answer, err)
		}
	})
	t.Run("requests right behind the login", func(t *testing.T) {
		c := dialRaw(t, b)
		c.handshake("PLAIN", 1)
		_, _ = c.Write(slices.Concat(framed(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00alice\x00secret")}, 1), framed(metadata, 2), framed(metadata, 3)))
		for want := int32(1); want <= 3; want++ {
			if corr, _, err := c.receive(10 * time.Second); corr != want || err != nil {
				t.Fatalf("answer %d, %v; want %d", corr, err, want)
			}
		}
	})
	t.Run("on a listener without SASL", func(t *testing.T) {
		open, _ := startBroker(t, t.TempDir())
		c := dialRaw(t, open)
		if r := c.handshake("PLAIN", 1); r.ErrorCode != errcode.IllegalSASLState {
			t.Errorf("%+v", r)
		}
		if r := c.authenticate(nil); r.ErrorCode != errcode.IllegalSASLState {
			t.Errorf("%+v", r)
		}
		c.mustSend(metadata)
	})
}

func TestSessionsMustBeRenewed(t *testing.T) {
	var ahead atomic.Int64
	b := startLogins(t, "PLAIN,SCRAM-SHA-256", func(o *Options) { o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) } },
		"listener.name.sasl_plaintext.plain.connections.max.reauth.ms", "3600000")
	setPassword(t, b, "bob", "secret")
	versions := versionsRequest(3, "ab")
	c := dialRaw(t, b)
	if r := c.logIn("alice", "secret"); r.SessionLifetimeMillis != 3600000 {
		t.Fatalf("%+v", r)
	}
	ahead.Add(int64(2 * time.Hour))
	if r := c.logIn("alice", "secret"); r.SessionLifetimeMillis != 3600000 { // also after the end
		t.Fatalf("%+v", r)
	}
	c.mustSend(versions)
	if r := c.handshake("PLAIN", 1); r.ErrorCode != errcode.IllegalSASLState {
		t.Errorf("two logins in a second: %+v", r)
	}
	ahead.Add(int64(2 * time.Second))
	if r := c.logIn("bob", "secret"); r.ErrorCode != errcode.SASLAuthenticationFailed || *r.ErrorMessage != "Cannot change principals during re-authentication from User.alice: User.bob" {
		t.Errorf("%+v", r)
	}
	c.wantClosed()

	c = dialRaw(t, b)
	c.logIn("alice", "secret")
	ahead.Add(int64(2 * time.Hour))
	_, _ = c.Write(framed(versions, 1))
	c.wantClosed()
	if n := b.logins.expired.Load(); n != 1 {
		t.Errorf("%d expired sessions", n)
	}
}

// A client that knows KIP-368 logs in again by itself.
func TestRealClientRenewsItsSession(t *testing.T) {
	b := startLogins(t, "SCRAM-SHA-256", nil, "connections.max.reauth.ms", "1100")
	c := client(t, b, kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism()))
	for n := 0; b.logins.succeeded.Load() <= int64(b.net.Stats().Accepted); n++ {
		produceN(t, c, "renewed", n, 1)
	}
	if failed, expired := b.logins.failed.Load(), b.logins.expired.Load(); failed+expired > 0 {
		t.Errorf("%d failed logins, %d expired sessions", failed, expired)
	}
}

func TestFailedLoginsAreLogged(t *testing.T) {
	for what, attempt := range map[string]struct {
		do   func(*rawConn)
		want []string
	}{
		"wrong password":    {func(c *rawConn) { c.logIn("alice", "guess") }, []string{`reason="wrong password"`, "mechanism=PLAIN", "principal=User:alice", "host=/127.0.0.1", "listener=SASL_PLAINTEXT"}},
		"unknown user":      {func(c *rawConn) { c.logIn("bob", "guess") }, []string{`reason="unknown user"`, "principal=User:bob"}},
		"unknown mechanism": {func(c *rawConn) { c.handshake("GSSAPI", 1) }, []string{`GSSAPI`, "does not offer"}},
		"no login":          {func(c *rawConn) { _, _ = c.Write(framed(kmsg.NewPtrMetadataRequest(), 1)); c.wantClosed() }, []string{"Metadata before authentication: the client is not configured for SASL"}},
		"TLS": {func(c *rawConn) {
			_, _ = c.Write([]byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"))
			c.wantClosed()
		}, []string{"it uses TLS, and this listener has none", "listener=SASL_PLAINTEXT"}},
	} {
		t.Run(what, func(t *testing.T) {
			var log logLines
			b := startLogins(t, "PLAIN", log.collect)
			for range 10 {
				attempt.do(dialRaw(t, b))
			}
			eventually(t, "a line in the log", func() bool { return strings.Contains(log.String(), "level=WARN") })
			for _, w := range attempt.want {
				if !strings.Contains(log.String(), w) {
					t.Errorf("%s is not in the log:\n%s", w, log.String())
				}
			}
			if n := strings.Count(log.String(), "level=WARN"); n > 3 {
				t.Errorf("%d lines for ten attempts", n)
			}
		})
	}
}
