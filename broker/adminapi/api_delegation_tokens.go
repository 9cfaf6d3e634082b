package adminapi

import (
	"millrace/broker/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Delegation tokens are not supported. The requests get the same error as from a Kafka broker without a secret key for
// tokens, because admin clients handle that better than a closed connection.

// CreateDelegationToken handles versions 1-3.
func (*Handlers) CreateDelegationToken(_ *request.Context, c request.Responder, _ *kmsg.CreateDelegationTokenRequest) {
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.Respond(resp)
}

// RenewDelegationToken handles versions 1-2.
func (*Handlers) RenewDelegationToken(_ *request.Context, c request.Responder, _ *kmsg.RenewDelegationTokenRequest) {
	resp := kmsg.NewPtrRenewDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.Respond(resp)
}

// ExpireDelegationToken handles versions 1-2.
func (*Handlers) ExpireDelegationToken(_ *request.Context, c request.Responder, _ *kmsg.ExpireDelegationTokenRequest) {
	resp := kmsg.NewPtrExpireDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.Respond(resp)
}

// DescribeDelegationToken handles versions 1-3.
func (*Handlers) DescribeDelegationToken(_ *request.Context, c request.Responder, _ *kmsg.DescribeDelegationTokenRequest) {
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	resp.ErrorCode = errcode.DelegationTokenAuthDisabled
	c.Respond(resp)
}
