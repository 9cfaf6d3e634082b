package partitionapi

import (
	"context"
	"log/slog"

	"millrace/broker/config"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/request/view"
	"millrace/engine"
	"millrace/raft"
)

// Options are the parts of a broker that the handlers use.
type Options struct {
	Config     *config.Broker
	Logger     *slog.Logger
	View       *view.View
	Meta       *raft.Node
	Partitions *replica.Set
	Authorizer *request.Authorizer
	Workers    *request.Workers
	// Trim commits a new log start of a tiered partition in the metadata, and returns once it is applied. It is nil without
	// an object store.
	Trim func(ctx context.Context, p *replica.Partition, offset int64) error
	// OnDeleted is told of the records that DeleteRecords has deleted. It may be nil, and must not block.
	OnDeleted func(engine.Deletion)
}

// Handlers has a method for each API. Any goroutine may call them.
type Handlers struct {
	conf       *config.Broker
	log        *slog.Logger
	view       *view.View
	meta       *raft.Node
	partitions *replica.Set
	acls       *request.Authorizer
	workers    *request.Workers
	trim       func(context.Context, *replica.Partition, int64) error
	onDeleted  func(engine.Deletion)
}

// New returns the handlers of a broker.
func New(o Options) *Handlers {
	return &Handlers{
		conf: o.Config, log: o.Logger, view: o.View, meta: o.Meta, partitions: o.Partitions,
		acls: o.Authorizer, workers: o.Workers, trim: o.Trim, onDeleted: o.OnDeleted,
	}
}
