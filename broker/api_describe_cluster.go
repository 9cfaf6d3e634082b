package broker

import (
	"context"

	"millrace/broker/config"
	"millrace/broker/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The endpoint types of DescribeCluster.
const (
	endpointBrokers     int8 = 1
	endpointControllers int8 = 2
)

// DescribeCluster, versions 0-2 (1: endpoint type; 2: fenced brokers).
func (b *Broker) describeCluster(_ context.Context, rc *requestContext, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.EndpointType = endpointBrokers
	if rc.Version >= 1 && req.EndpointType != endpointBrokers {
		err := faultf(errcode.UnsupportedEndpointType, "Unsupported endpoint type %d", req.EndpointType)
		if req.EndpointType == endpointControllers {
			err = faultf(errcode.MismatchedEndpointType, "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		}
		resp.ErrorCode, resp.ErrorMessage = answer(err)
		return resp
	}
	img, listener := b.meta.Image(), b.describedListener(rc)
	resp.ClusterID, resp.ControllerID = img.ClusterID, b.controllerID(img, listener)
	for _, n := range img.SortedBrokers() {
		at := b.endpoint(n, listener)
		if at == nil || b.absentForClients(n) && !req.IncludeFencedBrokers {
			continue
		}
		r := kmsg.NewDescribeClusterResponseBroker()
		r.NodeID, r.Host, r.Port, r.IsFenced = n.ID, at.Host, at.Port, b.absentForClients(n)
		if n.Rack != "" {
			r.Rack = kmsg.StringPtr(n.Rack)
		}
		resp.Brokers = append(resp.Brokers, r)
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = b.clusterOperations(rc)
	}
	return resp
}

// describedListener returns the listener whose addresses DescribeCluster reports: that of the request. The admin socket
// belongs to no listener. It gets the first one with SASL_SSL, if there is one, whose addresses go into client files.
func (b *Broker) describedListener(rc *requestContext) string {
	for _, l := range b.opts.Listeners {
		if rc.Root && l.Protocol == config.SASLSSL {
			return l.Name
		}
	}
	return rc.Listener
}
