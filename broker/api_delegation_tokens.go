package broker

import (
	"millrace/broker/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Delegation tokens are not supported. The requests get the same error as from a Kafka broker without a secret key for
// tokens, because admin clients handle that better than a closed connection.

// CreateDelegationToken, versions 1-3.
func (*Broker) createDelegationToken(_ *requestContext, c *call, _ *kmsg.CreateDelegationTokenRequest) {
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.respond(resp)
}

// RenewDelegationToken, versions 1-2.
func (*Broker) renewDelegationToken(_ *requestContext, c *call, _ *kmsg.RenewDelegationTokenRequest) {
	resp := kmsg.NewPtrRenewDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.respond(resp)
}

// ExpireDelegationToken, versions 1-2.
func (*Broker) expireDelegationToken(_ *requestContext, c *call, _ *kmsg.ExpireDelegationTokenRequest) {
	resp := kmsg.NewPtrExpireDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.respond(resp)
}

// DescribeDelegationToken, versions 1-3.
func (*Broker) describeDelegationToken(_ *requestContext, c *call, _ *kmsg.DescribeDelegationTokenRequest) {
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.respond(resp)
}
