package auth

import (
	"fmt"
	"slices"
	"time"

	"millrace/broker/protocol/errcode"
)

// Mechanism is a SASL mechanism of a listener.
type Mechanism struct {
	Name string
	New  func() Exchange
	// MaxSession limits the time until the client must log in again (KIP-368); 0 means no limit.
	MaxSession time.Duration
	// MaxMessage is the size up to which the broker reads requests with messages of the mechanism, if it is above the
	// general limit for clients that are not authenticated.
	MaxMessage int
}

// Kafka's keys of the requests that belong to a login.
const (
	keySaslHandshake    = 17
	keyAPIVersions      = 18
	keySaslAuthenticate = 36
)

// reauthenticationPause is the shortest time between two logins on one connection.
const reauthenticationPause = time.Second

// Login is the authentication state of a connection on a listener with SASL. It decides which requests are allowed. Only
// the connection's event loop may use it.
type Login struct {
	offered []Mechanism
	state   loginState
	bare    bool // the client sends its messages without request headers (SaslHandshake version 0)

	mechanism *Mechanism
	exchange  Exchange
	refusal   string // error message if the login must fail whatever the client sends

	client  *Client   // authenticated client; nil before the first successful login
	started time.Time // start of the last re-authentication; zero if there was none
	expires time.Time // when the client must have logged in again; zero if there is no limit
}

type loginState int8

const (
	greeting    loginState = iota // ApiVersions and SaslHandshake are allowed
	choosing                      // after ApiVersions: only SaslHandshake is allowed
	exchanging                    // messages of the mechanism are expected
	established                   // the client is authenticated
	broken                        // the login has failed, and the connection must be closed
)

// NewLogin returns the state of a new connection on a listener with these mechanisms.
func NewLogin(offered []Mechanism) *Login { return &Login{offered: offered} }

// Bare reports whether the next frame is a message of the mechanism without a request header.
func (l *Login) Bare() bool { return l.bare && l.state == exchanging }

// Exchanging reports whether messages of a mechanism are expected.
func (l *Login) Exchanging() bool { return l.state == exchanging }

// Client returns the authenticated client, or nil.
func (l *Login) Client() *Client { return l.client }

// Again reports whether the current login is a re-authentication.
func (l *Login) Again() bool { return l.client != nil }

// Mechanism returns the name of the mechanism in use, or "".
func (l *Login) Mechanism() string {
	if l.mechanism == nil {
		return ""
	}
	return l.mechanism.Name
}

// MaxMessage returns Mechanism.MaxMessage of the mechanism in use, or 0.
func (l *Login) MaxMessage() int {
	if l.mechanism == nil {
		return 0
	}
	return l.mechanism.MaxMessage
}

// Offered returns the names of the listener's mechanisms.
func (l *Login) Offered() []string {
	names := make([]string, len(l.offered))
	for i, m := range l.offered {
		names[i] = m.Name
	}
	return names
}

// Admission is the decision about a request.
type Admission int8

// The decisions about a request.
const (
	Admitted     Admission = iota // the request must be handled
	IllegalState                  // answer with ILLEGAL_SASL_STATE and close the connection
	NotLoggedIn                   // close the connection without an answer: the client has not logged in
	Expired                       // close the connection without an answer: the client has not logged in again in time
)

// Admit decides whether a request with an API key is allowed. now is only called if the session has a limit.
func (l *Login) Admit(key int16, now func() time.Time) Admission {
	switch l.state {
	case established:
		if l.expires.IsZero() || now().Before(l.expires) || key == keySaslHandshake && l.mayBeginAgain(now()) {
			return Admitted
		}
		return Expired
	case greeting:
		if key == keyAPIVersions || key == keySaslHandshake {
			return Admitted
		}
	case choosing:
		if key == keySaslHandshake {
			return Admitted
		}
	case exchanging:
		if key == keySaslAuthenticate {
			return Admitted
		}
		l.state = broken
		return IllegalState
	}
	l.state = broken
	return NotLoggedIn
}

// VersionsTold must be called after a successful answer to ApiVersions. After that, a client without a session must log
// in.
func (l *Login) VersionsTold() {
	if l.state == greeting {
		l.state = choosing
	}
}

// Begin handles a SaslHandshake request and returns the error code for its answer. If ok is false the connection must be
// closed.
func (l *Login) Begin(mechanism string, version int16, now time.Time) (code int16, ok bool) {
	if l.state == established {
		if !l.mayBeginAgain(now) {
			return errcode.IllegalSASLState, true
		}
		l.started = now
	}
	i := slices.IndexFunc(l.offered, func(m Mechanism) bool { return m.Name == mechanism })
	if i < 0 {
		l.state = broken
		return errcode.UnsupportedSASLMechanism, false
	}
	if l.client != nil && l.mechanism.Name != mechanism {
		l.refusal = fmt.Sprintf("SASL mechanism '%s' requested by client is not supported for re-authentication of mechanism '%s'", mechanism, l.mechanism.Name)
	}
	l.mechanism, l.exchange = &l.offered[i], l.offered[i].New()
	l.state, l.bare = exchanging, version == 0
	return errcode.None, true
}

func (l *Login) mayBeginAgain(now time.Time) bool {
	return !l.expires.IsZero() && (l.started.IsZero() || now.Sub(l.started) >= reauthenticationPause)
}

// Next handles a message of the mechanism. The caller must run Step.Later, if it is set, and pass the final step to
// Finish.
func (l *Login) Next(message []byte) Step {
	if l.refusal != "" {
		return Step{Err: fmt.Errorf("%s", l.refusal), Refusal: l.refusal}
	}
	return l.exchange.Next(message)
}

// Finish applies a step, which may still fail, and returns it with the answer for the client. lifetime is that of a new
// session, 0 if it has no limit. After a failure the connection must be closed.
func (l *Login) Finish(s Step, now time.Time) (_ Step, lifetime time.Duration) {
	if s.Err == nil && s.Client != nil && l.client != nil && s.Client.Name != l.client.Name {
		text := fmt.Sprintf("Cannot change principals during re-authentication from %s: %s",
			dotted(User(l.client.Name)), dotted(User(s.Client.Name)))
		s = Step{Err: &LoginError{s.Client.Name, fmt.Errorf("%s", text)}, Refusal: text}
	}
	if s.Err != nil {
		l.state = broken
		if s.Refusal == "" {
			s.Refusal = fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s", l.attempt(), l.mechanism.Name)
		}
		return s, 0
	}
	if s.Client == nil {
		return s, 0
	}
	l.client, l.exchange, l.state = s.Client, nil, established
	lifetime, l.expires = sessionEnd(s.Client.Expires, l.mechanism.MaxSession, now)
	return s, lifetime
}

// attempt returns Kafka's word for the current login, for error messages.
func (l *Login) attempt() string {
	if l.Again() {
		return "re-authentication"
	}
	return "authentication"
}

// dotted formats a principal as Kafka does in the message about changed principals.
func dotted(p Principal) string { return p.Type + "." + p.Name }

// sessionEnd returns the lifetime of a session that begins now, and its end: when the token expires or after longest,
// whichever is earlier. Both are zero if the session has no limit.
func sessionEnd(token time.Time, longest time.Duration, now time.Time) (time.Duration, time.Time) {
	left := longest
	if !token.IsZero() {
		if left = max(token.Sub(now), 0); longest > 0 {
			left = min(left, longest)
		}
	} else if longest <= 0 {
		return 0, time.Time{}
	}
	left = left.Truncate(time.Millisecond)
	return left, now.Add(left)
}
