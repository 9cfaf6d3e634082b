package adminapi

import (
	"context"
	"errors"
	"time"

	"millrace/broker/monitor/clients"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// clientsCommand is producersCommand for a request that asks to watch all clients. It needs the same permission.
func (h *Handlers) clientsCommand(ctx context.Context, rc *request.Context, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	return clients.Serve(req, func(length time.Duration) (*clients.Report, error) {
		if !h.acls.Authorize(rc, acl.Alter, acl.Cluster, acl.ClusterName) {
			return nil, errors.New("watching clients needs the permission Alter on the cluster")
		}
		return h.watchClients(ctx, length)
	})
}
