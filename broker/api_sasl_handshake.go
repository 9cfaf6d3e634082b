package broker

import (
	"fmt"

	"millrace/broker/protocol/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// SaslHandshake, versions 0-1: the client chooses a mechanism. Its messages follow without headers after version 0, and
// in SaslAuthenticate requests after version 1.
func (b *Broker) saslHandshake(rc *request.Context, c *call, req *kmsg.SASLHandshakeRequest) {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	s := c.conn.Data.(*session)
	if s.login == nil {
		b.listeners.WarnOfStranger("", "client tried SASL on a listener without SASL: set its security.protocol to PLAINTEXT or SSL", s.listener, s.host, "SASL "+req.Mechanism)
		resp.ErrorCode = errcode.IllegalSASLState
		c.Respond(resp)
		return
	}
	code, ok := s.login.Begin(req.Mechanism, rc.Version, b.now())
	if resp.ErrorCode = code; code != errcode.IllegalSASLState {
		resp.SupportedMechanisms = s.login.Offered()
	}
	if !ok {
		b.failLogin(s, c, resp, fmt.Errorf("the client asks for the mechanism %.60q, which the listener does not offer", req.Mechanism))
		return
	}
	if most := s.login.MaxMessage(); most > smallMessageBytes && !s.login.Again() {
		s.conn.SetMaxFrameBytes(most)
	}
	c.Respond(resp)
}
