package adminapi

import (
	"context"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The endpoint types of DescribeCluster.
const (
	endpointBrokers     int8 = 1
	endpointControllers int8 = 2
)

// DescribeCluster handles versions 0-2 (1: endpoint type; 2: fenced brokers).
func (h *Handlers) DescribeCluster(_ context.Context, rc *request.Context, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.EndpointType = endpointBrokers
	if rc.Version >= 1 && req.EndpointType != endpointBrokers {
		err := request.Errorf(errcode.UnsupportedEndpointType, "Unsupported endpoint type %d", req.EndpointType)
		if req.EndpointType == endpointControllers {
			err = request.Errorf(errcode.MismatchedEndpointType, "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		}
		resp.ErrorCode, resp.ErrorMessage = request.Outcome(err)
		return resp
	}
	img, listener := h.view.Image(), h.describedListener(rc)
	resp.ClusterID, resp.ControllerID = img.ClusterID, h.view.ControllerID(img, listener)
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
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = h.acls.ClusterOperations(rc)
	}
	return resp
}

// describedListener returns the listener whose addresses DescribeCluster reports: that of the request. The admin socket
// belongs to no listener. It gets the first one with SASL_SSL, if there is one, whose addresses go into client files.
func (h *Handlers) describedListener(rc *request.Context) string {
	for _, l := range h.listeners {
		if rc.Root && l.Protocol == config.SASLSSL {
			return l.Name
		}
	}
	return rc.Listener
}
