package broker

import (
	"context"
	"errors"
	"fmt"

	"millrace/broker/api/adminapi"
	"millrace/broker/request"
	"millrace/broker/request/audit"
	"millrace/broker/security/auth"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrNoAdminRequest is the error of Broker.Request for APIs that need a connection.
var ErrNoAdminRequest = errors.New("not an admin request")

// Request handles one admin request with all rights and without a connection. It is used for requests on the
// administrator's socket, and by the process at its start. The version must be in the answer to ApiVersions. Request
// implements kmsg.Requestor. The audit trail names the actor of ctx (audit.WithActor).
func (b *Broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	row, name := b.offered(req.Key()), kmsg.NameForKey(req.Key())
	switch {
	case req.Key() == int16(kmsg.ApiVersions):
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.SetVersion(req.GetVersion())
		resp.ApiKeys = b.advertisedAPIs()
		adminapi.SetFeatures(resp, b.meta.Image())
		return resp, nil
	case row.blocking == nil:
		return nil, fmt.Errorf("%w: %s (%d)", ErrNoAdminRequest, name, req.Key())
	case req.GetVersion() < row.min || req.GetVersion() > row.max:
		return nil, fmt.Errorf("%w: %s version %d; %d to %d are supported", errUnsupported, name, req.GetVersion(), row.min, row.max)
	}
	rc := &request.Context{
		API: req.Key(), ClientID: "millrace", ClientHost: "/admin.sock", Listener: b.opts.Listeners[0].Name, Version: req.GetVersion(), Principal: auth.Root, Root: true, Clock: b.clock,
	}
	change, err := b.audit.BeginRequest(audit.ActorOf(ctx), req)
	if err != nil {
		return nil, err
	}
	answer := make(chan kmsg.Response, 1)
	b.workers.Go(func(running context.Context) {
		running, cancel := context.WithCancel(running)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		resp := row.blocking(b, running, rc, req)
		if change != nil {
			change.Settle(resp)
			b.workers.Waiting(running, change.End)
		}
		answer <- resp
	})
	select {
	case resp := <-answer:
		resp.SetVersion(req.GetVersion())
		return resp, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
