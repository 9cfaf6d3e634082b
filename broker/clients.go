package broker

import (
	"context"
	"time"

	"millrace/broker/monitor/clients"
)

// watchClients watches the cluster for a request, whose worker does not count meanwhile.
func (b *Broker) watchClients(ctx context.Context, length time.Duration) (report *clients.Report, err error) {
	b.workers.Waiting(ctx, func() { report, err = b.overview.WatchClients(ctx, length) })
	return report, err
}
