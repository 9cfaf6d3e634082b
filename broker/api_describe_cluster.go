package broker

import (
	"context"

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
		err := faultf(errUnsupportedEndpointType, "Unsupported endpoint type %d", req.EndpointType)
		if req.EndpointType == endpointControllers {
			err = faultf(errMismatchedEndpointType, "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		}
		resp.ErrorCode, resp.ErrorMessage = answer(err)
		return resp
	}
	img := b.meta.Image()
	resp.ClusterID, resp.ControllerID = img.ClusterID, b.controllerID(img, rc.Listener)
	for _, n := range img.SortedBrokers() {
		at := b.endpoint(n, rc.Listener)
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
