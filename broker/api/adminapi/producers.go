package adminapi

import (
	"context"
	"errors"
	"time"

	"millrace/broker/monitor/producers"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// producersCommand handles a DescribeCluster request that asks to watch the producers, and returns nil for any other. The
// report names all topics, users and clients, so it needs the permission with which a user could grant itself all others.
func (h *Handlers) producersCommand(ctx context.Context, rc *request.Context, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	return producers.Serve(req, func(length time.Duration) (*producers.Report, error) {
		if !h.acls.Authorize(rc, acl.Alter, acl.Cluster, acl.ClusterName) {
			return nil, errors.New("watching producers needs the permission Alter on the cluster")
		}
		return h.watchProducers(ctx, length)
	})
}
