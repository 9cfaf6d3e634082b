package broker

import (
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// SaslAuthenticate, versions 0-2 (1: the session's lifetime): a message of the mechanism chosen with SaslHandshake.
func (b *Broker) saslAuthenticate(_ *request.Context, c *call, req *kmsg.SASLAuthenticateRequest) {
	s := c.conn.Data.(*session)
	if s.login == nil || !s.login.Exchanging() {
		resp := kmsg.NewPtrSASLAuthenticateResponse()
		resp.ErrorCode, resp.ErrorMessage = errcode.IllegalSASLState, kmsg.StringPtr("SaslAuthenticate request received after successful authentication")
		c.Respond(resp)
		return
	}
	m := &loginMessage{b: b, s: s, call: c, size: len(req.SASLAuthBytes), step: s.login.Next(req.SASLAuthBytes)}
	m.proceed()
}
