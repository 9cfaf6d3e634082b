package request

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"millrace/broker/replica/referral"
	"millrace/broker/request/audit"
	"millrace/broker/security/acl"
	"millrace/broker/security/auth"
	"millrace/broker/security/quota"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Context describes the client of a request to its handler.
type Context struct {
	API        int16 // key of the request
	ClientID   string
	ClientHost string
	Addr       netip.Addr // ClientHost, parsed
	Listener   string     // name of the listener that accepted the connection
	Version    int16
	Software   string // name of the client library (KIP-511)
	Principal  auth.Principal
	Login      *auth.Client // nil on listeners without SASL
	// Private is set on connections with TLS and on those from this machine: secrets may be sent there.
	Private bool
	Client  acl.Client // Principal and Addr
	// Root is set for requests on the administrator's socket. They have all rights, and may change ACLs before an authorizer
	// is configured.
	Root bool
	// Sender identifies the client to a broker that sends it on.
	Sender referral.Client
	// Denials takes the request's denials, if the audit trail records them later with what the request has asked for.
	Denials *audit.Denials

	Payer *quota.Client // charged for the request; nil if there are no quotas
	Clock *Clock        // measures the quotas of Payer
}

// Actor returns the client as the audit trail names it.
func (rc *Context) Actor() audit.Actor {
	return audit.Actor{Principal: rc.Principal.String(), Address: strings.TrimPrefix(rc.ClientHost, "/"), Listener: rc.Listener, Client: rc.ClientID}
}

// Responder sends the response to a request whose handler runs on the event loop of its connection.
type Responder interface {
	// Respond sends the response in the request's place. It must be called once, on any goroutine.
	Respond(kmsg.Response)
	// Offload continues the handler on a worker. The connection is paused until handle returns, so its requests still take
	// effect in their order. Offload must be called on the event loop.
	Offload(handle func())
}

// The timeouts of admin requests, if the request has none or a very long one.
const (
	adminTimeoutDefault = 30 * time.Second
	adminTimeoutMax     = 5 * time.Minute
)

// AdminDeadline limits an admin request to the timeout that it has.
func AdminDeadline(ctx context.Context, timeoutMillis int32) (context.Context, context.CancelFunc) {
	d := time.Duration(timeoutMillis) * time.Millisecond
	if d <= 0 {
		d = adminTimeoutDefault
	}
	return context.WithTimeout(ctx, min(d, adminTimeoutMax))
}
