package auth

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
)

// said is an exchange of one message: "user NAME", or anything else for a failure.
type said struct{ expires time.Time }

func (s said) Next(message []byte) Step {
	if name, ok := strings.CutPrefix(string(message), "user "); ok {
		return Step{Message: []byte{}, Client: &Client{Name: name, Expires: s.expires}}
	}
	return failed(errors.New("no such user"))
}

var epoch = time.Unix(1_700_000_000, 0)

func at(d time.Duration) func() time.Time { return func() time.Time { return epoch.Add(d) } }

// offer makes a listener with two mechanisms.
func offer(longest time.Duration, token time.Time) []Mechanism {
	return []Mechanism{
		{Name: "ONE", New: func() Exchange { return said{token} }, MaxSession: longest},
		{Name: "TWO", New: func() Exchange { return said{token} }, MaxSession: longest},
	}
}

// logIn brings a connection to its session.
func logIn(t *testing.T, l *Login, name string, now time.Time) time.Duration {
	t.Helper()
	if code, ok := l.Begin("ONE", 1, now); code != errcode.None || !ok {
		t.Fatalf("handshake: %d", code)
	}
	step, lifetime := l.Finish(l.Next([]byte("user "+name)), now)
	if step.Err != nil || l.Client().Name != name {
		t.Fatalf("%+v", step)
	}
	return lifetime
}

func TestRequestsBeforeALogin(t *testing.T) {
	const metadata = 3
	// Steps: v is a good answer to ApiVersions, h a handshake of version 1, b of version 0.
	for _, c := range []struct {
		steps string
		key   int16
		want  Admission
	}{
		{"", keyAPIVersions, Admitted},
		{"", keySaslHandshake, Admitted},
		{"", keySaslAuthenticate, NotLoggedIn},
		{"", metadata, NotLoggedIn},
		{"v", keySaslHandshake, Admitted},
		{"v", keyAPIVersions, NotLoggedIn},
		{"v", metadata, NotLoggedIn},
		{"h", keySaslAuthenticate, Admitted},
		{"vh", keySaslAuthenticate, Admitted},
		{"h", metadata, IllegalState},
		{"h", keyAPIVersions, IllegalState},
		{"h", keySaslHandshake, IllegalState},
	} {
		l := NewLogin(offer(0, time.Time{}))
		for _, s := range c.steps {
			switch s {
			case 'v':
				l.VersionsTold()
			case 'h':
				if code, ok := l.Begin("ONE", 1, epoch); code != errcode.None || !ok {
					t.Fatalf("handshake: %d", code)
				}
			}
		}
		if got := l.Admit(c.key, nil); got != c.want {
			t.Errorf("after %q, request %d: %d, want %d", c.steps, c.key, got, c.want)
		}
		if c.want != Admitted && l.Admit(keyAPIVersions, nil) == Admitted {
			t.Errorf("after %q, request %d: the connection goes on", c.steps, c.key)
		}
	}
}

func TestMessagesAreBareAfterAnOldHandshake(t *testing.T) {
	for version, bare := range []bool{true, false} {
		l := NewLogin(offer(0, time.Time{}))
		if l.Bare() {
			t.Error("bare before the handshake")
		}
		l.Begin("TWO", int16(version), epoch)
		if l.Bare() != bare {
			t.Errorf("handshake %d: bare is %t", version, l.Bare())
		}
		l.Finish(l.Next([]byte("user a")), epoch)
		if l.Bare() {
			t.Error("bare after the login")
		}
	}
}

func TestUnknownMechanismEndsTheConnection(t *testing.T) {
	l := NewLogin(offer(0, time.Time{}))
	if code, ok := l.Begin("GSSAPI", 1, epoch); code != errcode.UnsupportedSASLMechanism || ok {
		t.Errorf("code %d, %t", code, ok)
	}
	if l.Admit(keySaslHandshake, nil) == Admitted {
		t.Error("another handshake is admitted")
	}
	if got := strings.Join(l.Offered(), " "); got != "ONE TWO" {
		t.Error(got)
	}
}

func TestFailedLoginTellsTheClientNothing(t *testing.T) {
	l := NewLogin(offer(0, time.Time{}))
	l.Begin("ONE", 1, epoch)
	step, _ := l.Finish(l.Next([]byte("guess")), epoch)
	if step.Refusal != "Authentication failed during authentication due to invalid credentials with SASL mechanism ONE" || l.Client() != nil {
		t.Errorf("%+v", step)
	}
	if l.Admit(keySaslAuthenticate, nil) == Admitted {
		t.Error("another attempt is admitted")
	}
}

func TestSessionsEndWithTheTokenOrTheSetting(t *testing.T) {
	for _, c := range []struct{ token, setting, want time.Duration }{
		{0, 0, 0}, {0, time.Minute, time.Minute}, {time.Hour, 0, time.Hour}, {time.Hour, time.Minute, time.Minute}, {time.Second, time.Minute, time.Second},
	} {
		var token time.Time
		if c.token > 0 {
			token = epoch.Add(c.token)
		}
		l := NewLogin(offer(c.setting, token))
		if got := logIn(t, l, "alice", epoch); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
		if c.want == 0 {
			if l.Admit(3, nil) != Admitted {
				t.Error("a session without an end has ended")
			}
			continue
		}
		if l.Admit(3, at(c.want-1)) != Admitted || l.Admit(3, at(c.want)) != Expired {
			t.Errorf("%+v: the session does not end after %v", c, c.want)
		}
	}
	// A token that has ended within the clock skew gives a session that ends at once.
	l := NewLogin(offer(0, epoch.Add(-time.Second)))
	if got := logIn(t, l, "alice", epoch); got != 0 || l.Admit(3, at(0)) != Expired {
		t.Errorf("lifetime %v", got)
	}
}

func TestReauthentication(t *testing.T) {
	session := func(longest time.Duration) *Login {
		l := NewLogin(offer(longest, time.Time{}))
		logIn(t, l, "alice", epoch)
		return l
	}
	t.Run("without a lifetime", func(t *testing.T) {
		l := session(0)
		if code, ok := l.Begin("ONE", 1, epoch.Add(time.Hour)); code != errcode.IllegalSASLState || !ok || l.Admit(3, nil) != Admitted {
			t.Errorf("code %d, %t", code, ok)
		}
	})
	t.Run("extends the session, also after its end", func(t *testing.T) {
		l := session(time.Minute)
		if l.Admit(keySaslHandshake, at(time.Hour)) != Admitted {
			t.Fatal("no handshake after the end")
		}
		logIn(t, l, "alice", epoch.Add(time.Hour))
		if l.Admit(3, at(time.Hour+time.Second)) != Admitted {
			t.Error("the session was not extended")
		}
	})
	t.Run("not twice in a second", func(t *testing.T) {
		l := session(time.Minute)
		logIn(t, l, "alice", epoch.Add(time.Second))
		if code, ok := l.Begin("ONE", 1, epoch.Add(1900*time.Millisecond)); code != errcode.IllegalSASLState || !ok {
			t.Errorf("code %d, %t", code, ok)
		}
		logIn(t, l, "alice", epoch.Add(2*time.Second))
	})
	t.Run("mechanism stays", func(t *testing.T) {
		l := session(time.Minute)
		if code, _ := l.Begin("TWO", 1, epoch.Add(time.Second)); code != errcode.None {
			t.Fatalf("code %d", code)
		}
		step, _ := l.Finish(l.Next([]byte("user alice")), epoch.Add(time.Second))
		if step.Refusal != "SASL mechanism 'TWO' requested by client is not supported for re-authentication of mechanism 'ONE'" {
			t.Errorf("%+v", step)
		}
	})
	t.Run("principal stays", func(t *testing.T) {
		l := session(time.Minute)
		l.Begin("ONE", 1, epoch.Add(time.Second))
		step, _ := l.Finish(l.Next([]byte("user bob")), epoch.Add(time.Second))
		if step.Refusal != "Cannot change principals during re-authentication from User.alice: User.bob" || l.Client().Name != "alice" {
			t.Errorf("%+v", step)
		}
	})
	t.Run("failure", func(t *testing.T) {
		l := session(time.Minute)
		l.Begin("ONE", 1, epoch.Add(time.Second))
		if l.Admit(3, at(time.Second)) != IllegalState {
			t.Error("a request was admitted in the middle of a login")
		}
		step, _ := l.Finish(l.Next(nil), epoch.Add(time.Second))
		if step.Refusal != "Authentication failed during re-authentication due to invalid credentials with SASL mechanism ONE" {
			t.Errorf("%+v", step)
		}
	})
}

func TestRefusedTokenIsAcknowledgedBeforeTheError(t *testing.T) {
	bad := errors.New("expired")
	x := NewBearer(func(_ context.Context, token string) (string, time.Time, error) {
		if token == "good" {
			return "alice", epoch, nil
		}
		return "", time.Time{}, bad
	})
	run := func(message string) Step {
		step := x.Next([]byte(message))
		if step.Later != nil {
			step = step.Later(t.Context())
		}
		return step
	}
	if step := run("n,,\x01auth=Bearer old\x01\x01"); step.Err != nil || string(step.Message) != `{"status":"invalid_token"}` {
		t.Errorf("%+v", step)
	}
	if step := run("\x01"); !errors.Is(step.Err, bad) || step.Refusal != `{"status":"invalid_token"}` {
		t.Errorf("%+v", step)
	}
	x = NewBearer(x.(*bearerExchange).verify)
	if step := run("n,a=alice,\x01auth=bearer  good\x01traceId=7\x01\x01"); step.Err != nil || *step.Client != (Client{Name: "alice", Expires: epoch}) {
		t.Errorf("%+v", step)
	}
	if step := run("n,a=root,\x01auth=Bearer good\x01\x01"); !errors.Is(step.Err, errOtherName) {
		t.Errorf("%+v", step)
	}
}
