package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/request/audit"
	"millrace/broker/security/auth"
	"millrace/netpoll"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Reasons for which connections are closed.
var (
	errLoginFailed    = errors.New("authentication failed")
	errSessionExpired = errors.New("the client did not re-authenticate in time")
)

const (
	// smallMessageBytes is netpoll's limit for the frames of clients that are not authenticated. Only tokens may be larger.
	smallMessageBytes = 64 << 10
	// maxLargeTokens limits the larger tokens that are checked at one time, because their copies are not charged to the
	// network memory.
	maxLargeTokens = 64
)

var errManyLargeTokens = fmt.Errorf("more than %d tokens above %d bytes are being checked: the client may try again", maxLargeTokens, smallMessageBytes)

// oversizedLogin returns the message for the log if a connection was closed for a request above the limits before
// authentication; otherwise "".
func (s *session) oversizedLogin(reason error) string {
	if _, large := errors.AsType[*netpoll.FrameSizeError](reason); !large || s.login == nil || s.login.Again() {
		return ""
	}
	if s.login.MaxMessage() > 0 {
		return "client disconnected: its token is larger than sasl.server.max.receive.size"
	}
	return "client disconnected: not a Kafka request, or larger than the 64 KiB that are allowed before authentication"
}

var errNoHandshake = errors.New("the client sends a Kerberos token without SaslHandshake, which Kafka 4 refuses too: upgrade the client, or choose version 1 of the handshake")

// skipsHandshake reports whether a frame is the first token of GSSAPI instead of a request. No API key begins with its
// first byte.
func (s *session) skipsHandshake(frame []byte) bool {
	return s.login != nil && s.login.Mechanism() == "" && len(frame) > 0 && frame[0] == 0x60
}

// admit reports whether the session's login state allows a request. If not, it has answered the request or closed the
// connection.
func (b *Broker) admit(s *session, h wire.RequestHeader, row *api) bool {
	switch s.login.Admit(h.Key, b.now) {
	case auth.Admitted:
		return true
	case auth.Expired:
		b.logins.Expired.Add(1)
		s.conn.Close(errSessionExpired)
	case auth.IllegalState:
		c, answer := refusal(s, h, row, errcode.IllegalSASLState)
		b.failLogin(s, c, answer, fmt.Errorf("%s during authentication", kmsg.NameForKey(h.Key)))
	default:
		err := fmt.Errorf("%s before authentication: the client is not configured for SASL", kmsg.NameForKey(h.Key))
		b.countFailure(s, err)
		s.conn.Close(fmt.Errorf("%w: %w", errLoginFailed, err))
	}
	return false
}

// refusal returns an answer to a request with only an error code. It returns nil if the answer of this version has no
// top-level error code.
func refusal(s *session, h wire.RequestHeader, row *api, code int16) (*call, kmsg.Response) {
	if row == &unknownAPI || h.Version < row.min || h.Version > row.max {
		return nil, nil
	}
	answer := kmsg.ResponseForKey(h.Key)
	answer.SetVersion(h.Version)
	good := answer.AppendTo(nil)
	if field := reflect.ValueOf(answer).Elem().FieldByName("ErrorCode"); field.IsValid() {
		field.SetInt(int64(code))
	}
	if bytes.Equal(answer.AppendTo(nil), good) { // this version has no such field
		return nil, nil
	}
	return newCall(s, h, h.Version >= row.flexible), answer
}

// loginMessage is a SASL message in progress.
type loginMessage struct {
	b    *Broker
	s    *session
	call *call // the SaslAuthenticate request; nil if the message came without a header
	size int   // of the message, in bytes
	step auth.Step
}

// takeBareMessage handles a frame that is a SASL message without a request header.
func (b *Broker) takeBareMessage(s *session, f netpoll.Frame) {
	m := &loginMessage{b: b, s: s, size: len(f.Data), step: s.login.Next(f.Data)}
	f.Release()
	m.proceed()
}

// proceed finishes the login step, on a worker if it takes long. The connection is paused meanwhile, because the client
// may send its first requests without waiting for the answer.
func (m *loginMessage) proceed() {
	later := m.step.Later
	if later == nil {
		m.finish()
		return
	}
	large, inProgress := m.size > smallMessageBytes, &m.b.logins.LargeTokens
	if large && inProgress.Add(1) > maxLargeTokens {
		inProgress.Add(-1)
		m.b.failLogin(m.s, nil, nil, errManyLargeTokens)
		return
	}
	m.s.hold()
	check := func(ctx context.Context) { m.step = later(ctx) }
	done := func() {
		if large {
			inProgress.Add(-1)
		}
		m.s.conn.Loop().Post(m)
	}
	if !m.step.Waits {
		m.b.logins.Check(m.s.conn, m.s.login.Again(), check, done)
		return
	}
	m.b.workers.Await(func(ctx context.Context) {
		check(ctx)
		done()
	})
}

// Run implements netpoll.Task. It finishes a step that ran on a worker.
func (m *loginMessage) Run() {
	m.finish()
	m.s.letGo()
}

// finish answers the client with the outcome of a step.
func (m *loginMessage) finish() {
	s := m.s
	if s.conn.Closed() {
		return
	}
	step, lifetime := s.login.Finish(m.step, m.b.now())
	switch {
	case step.Retry:
		m.b.failLogin(s, nil, nil, step.Err)
		return
	case step.Err != nil:
		answer := kmsg.NewPtrSASLAuthenticateResponse()
		answer.ErrorCode, answer.ErrorMessage = errcode.SASLAuthenticationFailed, &step.Refusal
		if step.Refused == nil {
			m.b.countFailure(s, step.Err)
		}
		m.b.endLogin(s, m.call, answer, step.Err)
		return
	case step.Refused != nil:
		m.b.countFailure(s, step.Refused)
	}
	if step.Client != nil {
		m.b.loggedIn(s, step.Client)
	}
	if m.call == nil {
		if step.Message == nil { // the client would take even an empty frame for the response to its first request
			return
		}
		bare := s.conn.Loop().NewResponse()
		bare.Append(step.Message)
		s.conn.Reply(s.conn.Begin(), bare)
		return
	}
	answer := kmsg.NewPtrSASLAuthenticateResponse()
	answer.SASLAuthBytes, answer.SessionLifetimeMillis = step.Message, lifetime.Milliseconds()
	m.call.Respond(answer)
}

// loggedIn sets the session's principal after a successful login.
func (b *Broker) loggedIn(s *session, c *auth.Client) {
	s.principal = auth.User(c.Name)
	s.conn.Trust()
	b.logins.Succeeded.Add(1)
	b.log.Debug("client authenticated", "principal", s.principal, "mechanism", s.login.Mechanism(), "listener", s.listener, "host", "/"+s.host)
	b.audit.Authenticated(s.context().Actor(), s.login.Mechanism(), c.Token)
	b.logins.KeepUser(s.conn, c)
}

// failLogin answers a failed login after a delay, and closes the connection. If c is nil the client gets no answer.
func (b *Broker) failLogin(s *session, c *call, answer kmsg.Response, reason error) {
	b.countFailure(s, reason)
	b.endLogin(s, c, answer, reason)
}

// endLogin is failLogin for a failure that has been counted.
func (b *Broker) endLogin(s *session, c *call, answer kmsg.Response, reason error) {
	s.hold()
	end := &loginEnd{conn: s.conn, reason: fmt.Errorf("%w: %w", errLoginFailed, reason)}
	if c != nil {
		c.encode(answer)
		end.call = c
	}
	s.conn.Loop().After(b.logins.Delay, end)
}

// loginEnd closes the connection of a failed login.
type loginEnd struct {
	conn   *netpoll.Conn
	call   *call
	reason error
}

// Run implements netpoll.Task.
func (e *loginEnd) Run() {
	if e.call != nil {
		e.call.Run()
	}
	e.conn.Close(e.reason)
}

// countFailure counts, logs and records a failed login.
func (b *Broker) countFailure(s *session, reason error) {
	b.logins.CountFailure(s.listener, s.host, s.login, reason)
	who, mechanism := s.context().Actor(), audit.Certificate
	if s.login != nil {
		mechanism = s.login.Mechanism()
	}
	if claimed, ok := errors.AsType[*auth.LoginError](reason); ok {
		who.Principal = auth.User(claimed.Name).String()
	} else if s.principal == (auth.Principal{}) { // no rule maps the certificate
		who.Principal = auth.Anonymous.String()
	}
	b.audit.AuthenticationFailed(who, mechanism, reason.Error())
}
