package adminapi

import (
	"context"
	"log/slog"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/broker/config"
	"millrace/broker/monitor/clients"
	"millrace/broker/monitor/producers"
	"millrace/broker/request"
	"millrace/broker/request/audit"
	"millrace/broker/request/view"
	"millrace/internal/logging"
	"millrace/raft"
)

// Options are the parts of a broker that the handlers use.
type Options struct {
	NodeID     int32
	Config     *config.Broker
	Logger     *slog.Logger
	LogLevel   *LogLevel // the handler of Logger
	Now        func() time.Time
	Listeners  []config.Listener
	View       *view.View
	Meta       *raft.Node
	Member     membership.Member
	Authorizer *request.Authorizer
	Audit      *audit.Trail // nil if there is none
	// ReloadCertificates reads the certificate files of the listeners again.
	ReloadCertificates func() error
	// AwaitsRestore reports whether the object store has a topic of this name that is yet to be restored. It may block.
	AwaitsRestore func(ctx context.Context, topic string) bool
	// WatchProducers watches the producers of the cluster. It blocks.
	WatchProducers func(ctx context.Context, length time.Duration) (*producers.Report, error)
	// WatchClients does the same for all clients.
	WatchClients func(ctx context.Context, length time.Duration) (*clients.Report, error)
}

// Handlers has a method for each API. Any goroutine may call them.
type Handlers struct {
	nodeID    int32
	conf      *config.Broker
	log       *slog.Logger
	logLevel  *LogLevel
	now       func() time.Time
	listeners []config.Listener
	view      *view.View
	meta      *raft.Node
	member    membership.Member
	acls      *request.Authorizer
	trail     *audit.Trail

	reloadCertificates func() error
	awaitsRestore      func(ctx context.Context, topic string) bool
	watchProducers     func(ctx context.Context, length time.Duration) (*producers.Report, error)
	watchClients       func(ctx context.Context, length time.Duration) (*clients.Report, error)

	mirrors    MirrorHandler // nil before ServeMirrors
	topicIndex topicIndex
	collided   logging.Limiter // limits the log lines about colliding topic names
}

// New returns the handlers of a broker.
func New(o Options) *Handlers {
	return &Handlers{
		nodeID: o.NodeID, conf: o.Config, log: o.Logger, logLevel: o.LogLevel, now: o.Now,
		listeners: o.Listeners, view: o.View, meta: o.Meta, member: o.Member, acls: o.Authorizer, reloadCertificates: o.ReloadCertificates,
		awaitsRestore: o.AwaitsRestore, trail: o.Audit, watchProducers: o.WatchProducers, watchClients: o.WatchClients,
	}
}

// CatchUp waits until this broker has every change of the metadata that any broker has acknowledged. Clients expect that of
// the requests that Kafka's controller handles: they create a topic through one broker, and change it through another.
// Without a quorum CatchUp gives up, and the handler's proposal reports the cause.
func (h *Handlers) CatchUp(ctx context.Context) {
	request.Uncounted(ctx, func() { h.view.Newest(ctx) })
}
