package overview

import (
	"context"
	"time"

	"millrace/broker/monitor/clients"
)

// Clients is the report that all viewers of the admin page share.
type Clients struct {
	Collected
	Report *clients.Report
}

// Clients returns a recent report, or watches the cluster for a short time.
func (c *Collector) Clients(ctx context.Context) (*Clients, error) {
	return c.clients.get(ctx, func(ctx context.Context, _ *Clients) (*Clients, int, error) {
		report, err := c.WatchClients(ctx, pageWindow)
		if err != nil {
			return nil, 0, err
		}
		return &Clients{Collected{c.o.Now(), report.Missing}, report}, len(report.Clients), nil
	})
}

// WatchClients watches the clients of all brokers at the same time.
func (c *Collector) WatchClients(ctx context.Context, length time.Duration) (*clients.Report, error) {
	if err := clients.CheckLength(length); err != nil {
		return nil, err
	}
	seen, failed, err := watchAll(ctx, &c.o, c.askClients, length)
	if err != nil {
		return nil, err
	}
	report := clients.Merge(seen)
	report.Missing = append(report.Missing, missing(failed, "its clients")...)
	return report, nil
}

// ownClients watches this broker. A shutdown ends that early, as it does for producers.
func (c *Collector) ownClients(ctx context.Context, length time.Duration) clients.Observation {
	ctx, cancel := c.o.Producers.UntilStop(ctx)
	defer cancel()
	seen := c.o.Clients.Watch(ctx, length)
	if c.o.Producers.Stopped() {
		return clients.Observation{Node: seen.Node, Refusal: "shuts down"}
	}
	return seen
}
