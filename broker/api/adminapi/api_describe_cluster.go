package adminapi

import (
	"context"

	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The endpoint types of DescribeCluster.
const (
	endpointBrokers     int8 = 1
	endpointControllers int8 = 2
)

// DescribeCluster handles versions 0-2 (1: endpoint type; 2: fenced brokers).
func (h *Handlers) DescribeCluster(ctx context.Context, rc *request.Context, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	if resp := h.mirrorCommand(ctx, rc, req); resp != nil {
		return resp
	}
	if resp := h.producersCommand(ctx, rc, req); resp != nil {
		return resp
	}
	if resp := h.clientsCommand(ctx, rc, req); resp != nil {
		return resp
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.EndpointType = endpointBrokers
	if rc.Listener == h.conf.ControllerListener() {
		resp.EndpointType = endpointControllers
	}
	if resp.ErrorCode, resp.ErrorMessage = request.Outcome(checkEndpoint(rc.Version, req.EndpointType, resp.EndpointType)); resp.ErrorCode != errcode.None {
		return resp
	}
	resp.ClusterID = h.view.Image().ClusterID
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = h.acls.ClusterOperations(rc)
	}
	if resp.EndpointType == endpointControllers {
		h.describeControllers(rc, resp)
		return resp
	}
	img, listener := h.view.Image(), h.describedListener(rc)
	resp.ControllerID = h.view.ControllerID(img, listener)
	for _, n := range img.SortedBrokers() {
		at := h.view.Endpoint(n, listener)
		if at == nil || h.view.AbsentForClients(n) && !req.IncludeFencedBrokers {
			continue
		}
		r := kmsg.NewDescribeClusterResponseBroker()
		r.NodeID, r.Host, r.Port, r.IsFenced = n.ID, at.Host, at.Port, h.view.AbsentForClients(n)
		if n.Rack != "" {
			r.Rack = kmsg.StringPtr(n.Rack)
		}
		resp.Brokers = append(resp.Brokers, r)
	}
	return resp
}

// checkEndpoint returns an error if a client wants another type of endpoint than it has reached. Version 0 wants brokers.
func checkEndpoint(version int16, wanted, reached int8) error {
	names, code := map[int8]string{endpointBrokers: "BROKER", endpointControllers: "CONTROLLER"}, errcode.MismatchedEndpointType
	if version == 0 {
		wanted, code = endpointBrokers, errcode.InvalidRequest
	}
	switch {
	case wanted == reached:
		return nil
	case names[wanted] == "":
		return request.Errorf(errcode.UnsupportedEndpointType, "Unsupported endpoint type %d", wanted)
	default:
		return request.Errorf(code, "The request was sent to an endpoint of type %s, but we wanted an endpoint of type %s", names[reached], names[wanted])
	}
}

// describedListener returns the listener whose addresses DescribeCluster reports: that of the request. The admin socket
// belongs to no listener. It gets the first one with SASL_SSL, if there is one, whose addresses go into client files.
func (h *Handlers) describedListener(rc *request.Context) string {
	for _, l := range h.listeners {
		if rc.Root && l.Protocol == config.SASLSSL && l.Name != h.conf.ControllerListener() {
			return l.Name
		}
	}
	return rc.Listener
}
