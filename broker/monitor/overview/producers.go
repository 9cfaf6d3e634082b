package overview

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"millrace/broker/monitor/producers"
	"millrace/raft/calls"
)

// pageWindow is how long the producers are watched for the admin page.
const pageWindow = 2 * time.Second

// Producers is the report that all viewers of the admin page share.
type Producers struct {
	Collected
	Report *producers.Report
}

// Producers returns a recent report, or watches the cluster for a short time.
func (c *Collector) Producers(ctx context.Context) (*Producers, error) {
	return c.producers.get(ctx, func(ctx context.Context, _ *Producers) (*Producers, int, error) {
		report, err := c.WatchProducers(ctx, pageWindow)
		if err != nil {
			return nil, 0, err
		}
		return &Producers{Collected{c.o.Now(), report.Missing}, report}, len(report.Producers), nil
	})
}

// WatchProducers watches all brokers that may lead partitions, at the same time.
func (c *Collector) WatchProducers(ctx context.Context, length time.Duration) (*producers.Report, error) {
	if err := producers.CheckLength(length); err != nil {
		return nil, err
	}
	seen, failed, err := watchAll(ctx, &c.o, c.askProducers, length)
	if err != nil {
		return nil, err
	}
	report := producers.Merge(seen)
	report.Missing = append(report.Missing, missing(failed, "its producers")...)
	return report, nil
}

// watchAll calls a method that watches a broker for a time, on this broker and on all that are not fenced.
func watchAll[A any](ctx context.Context, o *Options, m calls.Method[time.Duration, A], length time.Duration) (seen []A, failed map[int32]error, err error) {
	ctx, cancel := o.Producers.UntilStop(ctx)
	defer cancel()
	var nodes []int32
	for _, b := range o.Meta.Image().SortedBrokers() {
		if !b.Fenced || b.ID == o.Meta.NodeID() {
			nodes = append(nodes, b.ID)
		}
	}
	m.Timeout += length
	byNode, failed := m.CallAll(ctx, o.Meta, nodes, length)
	if ctx.Err() != nil || o.Producers.Stopped() {
		return nil, nil, errWatchEnded
	}
	return slices.Collect(maps.Values(byNode)), failed, nil
}

var errWatchEnded = errors.New("the watch has ended early, because the node shuts down or the request was canceled")
